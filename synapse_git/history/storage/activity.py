"""Undos, recoveries and adoptions, for `log`. Each is one fact, which expires like any other."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from contextlib import suppress
from enum import StrEnum

import msgspec

from synapse_git.base import repo_paths, texts
from synapse_git.history.storage.store import HistoryError, Store, Stored

FORMAT = 1

_KIND = "activity"
_MAX_NAMED_FILES = 3


class Action(StrEnum):
    """The values are stored."""

    UNDO = "undo"
    RECOVERY = "recovery"
    ADOPTION = "adoption"


class Activity(msgspec.Struct, frozen=True):
    """``actor``: '' for the person. ``files``: some of them, in words. ``at``: in Unix seconds.

    Of an undo, ``writer`` says whose changes it took out, and ``part`` which, such as ``turn 2``; '' for all.
    ``whole_turns``: the numbers of the turns of which it left nothing. Of an adoption, ``writer`` says whose the
    lines were, and ``to`` whose they are. A redo is a recovery with the ``writer`` and ``part`` of its undo.
    """

    format: int
    action: Action
    at: float
    actor: str
    files: str
    writer: str = ""
    part: str = ""
    whole_turns: tuple[int, ...] = ()
    to: str = ""


_ACTIVITY = msgspec.msgpack.Decoder(Activity)


def record(
    store: Store,
    action: Action,
    actor: str,
    paths: Collection[str],
    *,
    writer: str = "",
    part: str = "",
    whole_turns: tuple[int, ...] = (),
    to: str = "",
) -> None:
    """Best effort: the files have been changed already."""
    files = texts.few([*map(repo_paths.show, sorted(paths))], _MAX_NAMED_FILES)
    activity = Activity(FORMAT, action, time.time(), actor, files, writer, part, whole_turns, to)
    with suppress(HistoryError):
        store.put_fact(_KIND, f"{activity.at:.6f}", msgspec.msgpack.encode(activity))


def read(store: Store) -> list[Activity]:
    """Those of a newer format are left out. Raises: HistoryError."""
    activities = []
    for raw in store.facts(_KIND).values():
        with suppress(msgspec.DecodeError):
            activities.append(_ACTIVITY.decode(raw))
    return [activity for activity in activities if activity.format <= FORMAT]


def undone_turns(store: Store, since: float, stands: Callable[[Stored], bool]) -> set[tuple[str, int]]:
    """By agent and number, the turns that an undo since that Unix time took out whole, and that are still out.

    ``stands``: does the undo with this entry still stand in its file?
    """
    undone_at: dict[tuple[str, int], float] = {}
    for activity in sorted(read(store), key=lambda activity: activity.at):
        for number in activity.whole_turns:
            undone_at[activity.writer, number] = activity.at
    if not undone_at:
        return set()
    # A turn may have been undone, brought back and undone again. Its last undo of each file counts.
    last_undos = {}
    for worktree in store.worktrees():
        redone_at = store.redone_calls(worktree.id, since)
        for stored in store.undo_entries(worktree.id, since):
            call = stored.entry.call
            for turn in stored.entry.undone_turns:
                if call in redone_at and redone_at[call] < undone_at.get(turn, 0.0):
                    continue  # the later undo may have found this file under a new name
                last_undos[turn, worktree.id, stored.path] = stored
    undone = {turn for turn, at in undone_at.items() if at >= since}
    for (turn, _, _), stored in last_undos.items():
        if not stands(stored):
            undone.discard(turn)
    return undone

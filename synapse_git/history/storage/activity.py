"""Undos, recoveries and adoptions, for `log`. Each is one fact, which expires like any other."""

from __future__ import annotations

import math
import time
from collections import defaultdict
from collections.abc import Callable, Collection
from contextlib import suppress
from enum import StrEnum

import msgspec

from synapse_git.base import repo_paths, texts
from synapse_git.history.storage.store import HistoryError, Store, Stored

FORMAT = 1

TurnKey = tuple[str, int]
"""An agent's name and the number of one of its turns."""

_KIND = "activity"
_MAX_NAMED_FILES = 3


class ActivityKind(StrEnum):
    """The kind of an activity. The values are stored."""

    UNDO = "undo"
    RECOVERY = "recovery"
    ADOPTION = "adoption"


class Activity(msgspec.Struct, frozen=True):
    """One undo, recovery or adoption.

    ``actor``: '' for the person. ``files``: some of them, in words. ``at``: in Unix seconds.
    Of an undo, ``writer`` says whose changes it took out, and ``part`` which, such as ``turn 2``; '' for all.
    ``whole_turns``: the numbers of the turns of which it left nothing. Of an adoption, ``writer`` says whose the
    lines were, and ``to`` whose they are. A redo is a recovery with the ``writer`` and ``part`` of its undo.
    """

    format: int
    action: ActivityKind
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
    action: ActivityKind,
    actor: str,
    paths: Collection[str],
    *,
    writer: str = "",
    part: str = "",
    whole_turns: tuple[int, ...] = (),
    to: str = "",
) -> None:
    """Store an activity. Best effort: the files have been changed already."""
    files = texts.few([*map(repo_paths.show, sorted(paths))], _MAX_NAMED_FILES)
    activity = Activity(FORMAT, action, time.time(), actor, files, writer, part, whole_turns, to)
    with suppress(HistoryError):
        store.put_fact(_KIND, f"{activity.at:.6f}", msgspec.msgpack.encode(activity))


def read(store: Store) -> list[Activity]:
    """Load all activities. Those of a newer format are left out. Raises: HistoryError."""
    activities = []
    for raw in store.facts(_KIND).values():
        with suppress(msgspec.DecodeError):
            activities.append(_ACTIVITY.decode(raw))
    return [activity for activity in activities if activity.format <= FORMAT]


def undone_turns(store: Store, since: float, stands: Callable[[Stored], bool]) -> dict[TurnKey, dict[int, float]]:
    """Find the turns that were undone as a whole since that Unix time, and are still out.

    Each has the time of that undo, by worktree: it covers only what the turn had written there until then.
    ``stands``: does the undo with this entry still stand in its file?
    """
    times_by_turn = _times_of_whole_undos(store, since)
    if not times_by_turn:
        return {}
    undos_by_turn = defaultdict[TurnKey, list[Stored]](list)
    redone_at: dict[str, float] = {}
    for worktree in store.worktrees():
        redone_at.update(store.redone_calls(worktree.id, since))
        for stored in store.undo_entries(worktree.id, since):
            for turn in stored.entry.undone_turns:
                undos_by_turn[turn].append(stored)
    found = {}
    for turn, times in times_by_turn.items():
        undone_at = _by_worktree(times, undos_by_turn[turn])
        # A turn may have been undone, brought back and undone again. Its last undo of each file counts.
        last_undos = {}
        for stored in undos_by_turn[turn]:
            if redone_at.get(stored.entry.call, math.inf) < undone_at.get(stored.worktree, 0.0):
                continue  # the later undo may have found this file under a new name
            last_undos[stored.worktree, stored.path] = stored
        for stored in last_undos.values():
            if not stands(stored):
                undone_at.pop(stored.worktree, None)
        if undone_at:
            found[turn] = undone_at
    return found


def _times_of_whole_undos(store: Store, since: float) -> dict[TurnKey, list[float]]:
    times = defaultdict[TurnKey, list[float]](list)
    for activity in read(store):
        if activity.at >= since:
            for number in activity.whole_turns:
                times[activity.writer, number].append(activity.at)
    return times


def _by_worktree(times: Collection[float], undos: Collection[Stored]) -> dict[int, float]:
    """The last of these activities' times in each worktree. An activity names none, but follows its undo's entries."""
    latest = {}
    for at in sorted(times):
        if earlier := [stored for stored in undos if stored.entry.at <= at]:
            newest = max(earlier, key=lambda stored: stored.id)
            latest[newest.worktree] = at
    return latest

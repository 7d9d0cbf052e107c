"""Record undos, recoveries and adoptions, so that the `log` command can list them.

In an adoption, uncommitted lines get a new owner. A "turn" is all that an agent does for one prompt. Each activity is
one row in the history's key-value table of "facts", and expires like any other row there.
"""

import math
import time
from collections import defaultdict
from collections.abc import Callable, Collection
from contextlib import suppress
from enum import StrEnum

import msgspec

from synapse_git.base import path_lists
from synapse_git.history.storage import versioned_facts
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

    A redo is stored as a recovery, with the ``writer`` and ``part`` of the undo that it reversed.

    Attributes:
        at: when it happened, in Unix seconds.
        actor: the agent that did it, or '' for the user.
        files: a text for display that names some of the files.
        writer: for an undo, whose changes were removed. For an adoption, the previous owner of the lines.
        part: for an undo, which of the writer's changes were removed, such as ``turn 2``. '' means all.
        whole_turns: for an undo, the numbers of the turns that it removed completely.
        to: for an adoption, the new owner of the lines.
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
    """Store an activity. A failure to store it is ignored, because the files have already been changed."""
    files = path_lists.few(sorted(paths), _MAX_NAMED_FILES)
    activity = Activity(FORMAT, action, time.time(), actor, files, writer, part, whole_turns, to)
    with suppress(HistoryError):
        store.put_fact(_KIND, f"{activity.at:.6f}", msgspec.msgpack.encode(activity))


def read(store: Store) -> list[Activity]:
    """Load all activities, except those in a newer format. Raises: HistoryError."""
    return versioned_facts.readable(_ACTIVITY.decode, store.facts(_KIND).values(), FORMAT)


def undone_turns(store: Store, since: float, stands: Callable[[Stored], bool]) -> dict[TurnKey, dict[int, float]]:
    """Find the turns that were undone completely since the Unix time ``since``, and not brought back.

    Args:
        stands: takes the history entry of an undo, and returns true if the undo is still in effect in that file.

    Returns:
        For each turn, the time of its undo by worktree id. An undo covers only what the turn had written in that
        worktree up to that time.
    """
    times_by_turn = _times_of_whole_undos(store, since)
    if not times_by_turn:
        return {}
    undos_by_turn = defaultdict[TurnKey, list[Stored]](list)
    redone_at: dict[str, float] = {}
    for worktree in store.worktrees():
        # An undo's entries share one ``call`` id. This maps that id to the time at which `redo` reversed the undo.
        redone_at.update(store.redone_calls(worktree.id, since))
        for stored in store.undo_entries(worktree.id, since):
            for turn in stored.entry.undone_turns:
                undos_by_turn[turn].append(stored)
    still_undone = {}
    for turn, times in times_by_turn.items():
        undone_at = _latest_time_by_worktree(times, undos_by_turn[turn])
        # A turn may have been undone, redone and undone again. Only the last undo of each file counts.
        last_undos = {}
        for stored in undos_by_turn[turn]:
            # Skip an undo that was redone before the last undo. If the file was renamed in between, the last undo
            # has another path, and would not replace this one in `last_undos`.
            if redone_at.get(stored.entry.call, math.inf) < undone_at.get(stored.worktree, 0.0):
                continue
            last_undos[stored.worktree, stored.path] = stored
        for stored in last_undos.values():
            if not stands(stored):
                undone_at.pop(stored.worktree, None)
        if undone_at:
            still_undone[turn] = undone_at
    return still_undone


def _times_of_whole_undos(store: Store, since: float) -> dict[TurnKey, list[float]]:
    times = defaultdict[TurnKey, list[float]](list)
    for activity in read(store):
        if activity.at >= since:
            for number in activity.whole_turns:
                times[activity.writer, number].append(activity.at)
    return times


def _latest_time_by_worktree(times: Collection[float], undos: Collection[Stored]) -> dict[int, float]:
    """Return, for each worktree id, the latest of the activity ``times`` that belongs to that worktree.

    An activity does not name its worktree. But it is recorded right after the history entries of its undo, so the
    newest entry before it shows the worktree.
    """
    latest = {}
    for at in sorted(times):
        if earlier := [stored for stored in undos if stored.entry.at <= at]:
            newest = max(earlier, key=lambda stored: stored.id)
            latest[newest.worktree] = at
    return latest

"""Lines that are carried to the same file of another worktree keep their writers, and are not lost.

``git stash && git -C ../other stash pop`` leaves no stash entry to look at. Each worktree is recorded in a pass of its
own, in any order, so the two halves are matched afterwards.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.history.attribution.file_writers import EDIT
from synapse_git.history.lines.line_owners import FRESH, Line, Undone
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.by_git import git_moves
from synapse_git.history.recording.checkout.stashes import read_commit
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.recording.losses.other_files import CARRIED_WITHIN_S, SAME_COMMAND_S
from synapse_git.history.recording.losses.survival import divide
from synapse_git.history.storage import file_owners, turns
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Entry, FileState
from synapse_git.history.storage.store import Status, Store, Stored
from synapse_git.repo.git_objects import GitObjects

_MAX_ARRIVALS = 10
(_FRESH_WRITER,) = FRESH


class _Handover(NamedTuple):
    """``ownership``: of the file that the lines arrived in. ``pops``: the arguments of `_mark_as_pop`."""

    ownership: Ownership
    pops: Sequence[tuple[Stored, Sequence[Line] | None]]


def follow_call(store: Store, worktrees: Collection[int], agent: str, began: float) -> None:
    """Match what ``agent`` has written since that Unix time. Raises: HistoryError."""
    paths = {stored.path for stored in store.entries_naming(agent, began, time.time())}
    for worktree in worktrees if paths else ():
        for stored in store.unstashed_removals(worktree, after=began - CARRIED_WITHIN_S, limit=-1):
            if stored.path in paths and stored.entry.writer.may_be(agent):
                follow(store, stored, worktrees)


def follow_person(store: Store, worktrees: Collection[int], paths: Collection[str], objects: GitObjects) -> None:
    """Match what the person has just taken out of ``paths`` or brought into them. Raises: CheckoutError.

    No hook orders the person's commands, so the arrival may be on record before the departure.
    """
    for stored in store.unreported_removals():
        if stored.path in paths and not stored.entry.writer.agents:
            follow(store, stored, worktrees)
    for worktree in store.stashes_with_work():
        for stored in store.stashed_removals(worktree):
            entry = stored.entry
            if stored.path not in paths or entry.writer.agents or entry.lost or entry.undone:
                continue
            if stash := read_commit(objects, entry.stash):
                _follow_stashed(store, stored, worktrees, stash.at)


def _follow_stashed(store: Store, departure: Stored, worktrees: Collection[int], stashed_at: float) -> None:
    """Give the stashed lines their writers in a worktree whose pass ran too early to know of them."""
    entry = departure.entry
    with store.transaction():
        for worktree in set(worktrees) - {departure.worktree}:
            state = store.file(worktree, departure.path)
            latest = store.latest_entries_of(worktree, departure.path, _MAX_ARRIVALS)
            arrivals = [stored for stored in reversed(latest) if _may_be_early_pop(entry, stored.entry, stashed_at)]
            if state is None or not arrivals:
                continue
            if handover := _match(store, state, entry.stashed, entry.stashed, arrivals, latest[0]):
                _hand_over(store, worktree, departure.path, state, handover)
                store.set_status([departure.id], Status.CLOSED)
                return


def _may_be_early_pop(departure: Entry, arrival: Entry, stashed_at: float) -> bool:
    return not arrival.writer.agents and stashed_at <= arrival.at < departure.at + SAME_COMMAND_S


def follow(store: Store, departure: Stored, worktrees: Collection[int]) -> bool:
    """If all that ``departure`` took has arrived in one of ``worktrees``, close it. Raises: HistoryError."""
    entry = departure.entry
    if not any(hunk.size for hunk in entry.lost) or entry.stashed or entry.undone:
        return False
    with store.transaction():
        for worktree in set(worktrees) - {departure.worktree}:
            state = store.file(worktree, departure.path)
            latest = store.latest_entries_of(worktree, departure.path, _MAX_ARRIVALS) if state else []
            if state is None or not latest:
                continue
            arrivals = [stored for stored in reversed(latest) if _may_be_one_move(entry, stored.entry, state.since)]
            # What the carrier has written in this turn stays in it, at the place where an undo finds it.
            moved = [hunk for hunk in entry.lost if not _is_of_this_turn(store, departure, hunk)]
            if not moved or not (handover := _match(store, state, entry.lost, moved, arrivals, latest[0])):
                continue
            closed = replace(entry, lost=(), removal=False)
            if all(arrival.entry.reason != EDIT for arrival, _ in handover.pops):  # typed lines are their typist's
                _hand_over(store, worktree, departure.path, state, handover)
                closed = replace(closed, moved="stash", discarded_by_move=False)
            store.put_entry(departure.worktree, departure.path, closed, replaces=departure.id)
            return True
    return False


def _hand_over(store: Store, worktree: int, path: str, state: FileState, handover: _Handover) -> None:
    store.put_file(worktree, path, replace(state, ownership=handover.ownership))
    for arrival, lines in handover.pops:
        _mark_as_pop(store, arrival, lines)


def _is_of_this_turn(store: Store, departure: Stored, hunk: Undone) -> bool:
    carrier, before = departure.entry.writer, departure.entry.before
    if not carrier.agents or before is None or not all(map(carrier.overlaps, hunk.owners)):
        return False
    turn = turns.newest(store, carrier.agents[0])
    return turn is not None and before.at >= turn.start


def _may_be_one_move(departure: Entry, arrival: Entry, changed_since: float) -> bool:
    """``changed_since``: when the other file was written. A new worktree is recorded only some time after that."""
    if not departure.writer.has_same_actor(arrival.writer):
        # What a call has written in a worktree that it has just made may count as the person's.
        is_same_moment = abs(departure.at - changed_since) < SAME_COMMAND_S
        return not arrival.writer.agents and arrival.is_from_head and is_same_moment
    if departure.victims:
        return abs(departure.at - arrival.at) < CARRIED_WITHIN_S
    # An agent may well write its own line in two worktrees, and then discard one of them.
    return bool(departure.call) and departure.call == arrival.call


def _match(
    store: Store,
    state: FileState,
    lost: Sequence[Undone],
    moved: Sequence[Undone],
    arrivals: Sequence[Stored],
    latest: Stored,
) -> _Handover | None:
    """Find ``lost`` in the file that is recorded as ``state``. None unless all of it is there.

    ``moved``: those of ``lost`` that are to be in no turn.
    ``arrivals``: the changes of the file that may have brought them, oldest first. ``latest``: its last change.
    """
    content, ownership = recorded_content(state, store.blobs), state.ownership
    pops = []
    for arrival in arrivals:
        carrier = arrival.entry.writer
        owned = _as_fresh(ownership, carrier).with_text(content.texts)
        found, lost = divide(lost, *file_owners.fresh_change(owned, content))
        if not found:
            continue
        ownership = Ownership.of(file_owners.assign_fresh(owned, frozenset({carrier}), found))
        # Otherwise the carrier's remaining lines may be from other changes.
        is_only_change = arrival == latest and arrival.entry.is_from_head
        pops.append((arrival, file_owners.assign_fresh(owned, FRESH, moved).lines if is_only_change else None))
    return None if any(hunk.size for hunk in lost) else _Handover(ownership, pops)


def _as_fresh(ownership: Ownership, carrier: Writer) -> Ownership:
    return ownership.relabelled(lambda owner: _FRESH_WRITER if owner.agents == carrier.agents else owner)


def _mark_as_pop(store: Store, arrival: Stored, lines: Sequence[Line] | None) -> None:
    """``lines``: see `git_moves.with_typed_part`."""
    moved = replace(arrival.entry, moved="pop")
    first, *typed = git_moves.with_typed_part(store.blobs, moved, arrival.entry.writer, lines)
    store.put_entry(arrival.worktree, arrival.path, first, replaces=arrival.id)
    store.set_status([arrival.id], arrival.status)
    for entry in typed:
        store.put_entry(arrival.worktree, arrival.path, entry)

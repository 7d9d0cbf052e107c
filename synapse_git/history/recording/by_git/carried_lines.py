"""Keep the writers of lines that are carried to the same file in another worktree, and do not report them as lost.

``git stash && git -C ../other stash pop`` moves uncommitted lines, and leaves no stash entry that would show this. The
history only has a "departure" (the entry in which the lines leave one worktree) and an "arrival" (the entry in which
they appear in another). Worktrees are recorded separately and in any order, so the two are matched afterwards.

Start reading at `follow`. The "carrier" is whoever moved the lines. A "turn" is an agent's work on one prompt.
"""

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
# A placeholder for a writer that is yet to be assigned.
(_FRESH_WRITER,) = FRESH


class _Handover(NamedTuple):
    """The changes to store for the file in which carried lines have arrived.

    Attributes:
        ownership: the file's new line owners.
        pops: for each arrival, the arguments of `_mark_as_pop`.
    """

    ownership: Ownership
    pops: Sequence[tuple[Stored, Sequence[Line] | None]]


def follow_call(store: Store, worktrees: Collection[int], agent: str, began: float) -> None:
    """Follow the lines that ``agent`` has carried since the Unix time ``began``. Raises: HistoryError."""
    paths = {stored.path for stored in store.entries_naming(agent, began, time.time())}
    for worktree in worktrees if paths else ():
        for stored in store.unstashed_removals(worktree, after=began - CARRIED_WITHIN_S, limit=-1):
            if stored.path in paths and stored.entry.writer.may_be(agent):
                follow(store, stored, worktrees)


def follow_person(store: Store, worktrees: Collection[int], paths: Collection[str], objects: GitObjects) -> None:
    """Follow the lines that the user has just taken out of ``paths`` or brought into them. Raises: CheckoutError.

    No hook runs between the user's commands, so the arrival may be recorded before the departure.
    """
    for stored in store.unreported_removals():
        if stored.path in paths and not stored.entry.writer.agents:
            follow(store, stored, worktrees)
    for worktree in store.stashes_with_work():
        for stored in store.stashed_removals(worktree):
            entry = stored.entry
            # Take only the user's stashes of these paths. Skip an entry that lost something, or that an undo made.
            if stored.path not in paths or entry.writer.agents or entry.lost or entry.undone:
                continue
            if stash := read_commit(objects, entry.stash):
                _follow_stashed(store, stored, worktrees, stash.at)


def _follow_stashed(store: Store, departure: Stored, worktrees: Collection[int], stashed_at: float) -> None:
    """Give stashed lines back to their writers in a worktree where the pop was recorded before the stash."""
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
    """Look for the lines that ``departure`` has lost in the other ``worktrees``. Raises: HistoryError.

    If all of them have arrived in one worktree, clear the loss and return true.
    """
    entry = departure.entry
    # There is nothing to follow if no line with words was lost, if the lines went into the stash, or if an undo made
    # the entry.
    if not any(hunk.size for hunk in entry.lost) or entry.stashed or entry.undone:
        return False
    with store.transaction():
        for worktree in set(worktrees) - {departure.worktree}:
            state = store.file(worktree, departure.path)
            latest = store.latest_entries_of(worktree, departure.path, _MAX_ARRIVALS) if state else []
            if state is None or not latest:
                continue
            arrivals = [stored for stored in reversed(latest) if _may_be_one_move(entry, stored.entry, state.since)]
            # Lines that the carrier itself wrote in this turn are not marked as moved. They stay part of the turn, in
            # the worktree where an undo will find them.
            moved = [hunk for hunk in entry.lost if not _is_of_this_turn(store, departure, hunk)]
            if not moved or not (handover := _match(store, state, entry.lost, moved, arrivals, latest[0])):
                continue
            closed = replace(entry, lost=(), removal=False)
            # Lines that an edit tool wrote into the other worktree belong to the agent that used the tool.
            if all(arrival.entry.reason != EDIT for arrival, _ in handover.pops):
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
    """Return true if ``hunk`` is the carrier's own, and the file's previous version is from its current turn."""
    carrier, before = departure.entry.writer, departure.entry.before
    if not carrier.agents or before is None or not all(map(carrier.overlaps, hunk.owners)):
        return False
    turn = turns.newest(store, carrier.agents[0])
    return turn is not None and before.at >= turn.start


def _may_be_one_move(departure: Entry, arrival: Entry, changed_since: float) -> bool:
    """Return true if ``departure`` and ``arrival`` may be the two halves of one move.

    ``changed_since`` is when the other worktree's file was written. A new worktree is recorded only some time later.
    """
    if not departure.writer.has_same_actor(arrival.writer):
        # If a call creates a worktree and writes in it, those writes may be attributed to the user.
        is_same_moment = abs(departure.at - changed_since) < SAME_COMMAND_S
        return not arrival.writer.agents and arrival.is_from_head and is_same_moment
    # "Victims" are the writers for whom the departure counts as a loss.
    if departure.victims:
        return abs(departure.at - arrival.at) < CARRIED_WITHIN_S
    # An agent may well write the same line in two worktrees, and later discard one copy. So its own lines count as
    # moved only within a single call.
    return bool(departure.call) and departure.call == arrival.call


def _match(
    store: Store,
    state: FileState,
    lost: Sequence[Undone],
    moved: Sequence[Undone],
    arrivals: Sequence[Stored],
    latest: Stored,
) -> _Handover | None:
    """Find the changes ``lost`` in the file that is recorded as ``state``. Return None unless all of them are there.

    Args:
        moved: those of ``lost`` that count as only moved, and so are to be part of no turn.
        arrivals: the changes of the file that may have brought the lines, oldest first.
        latest: the file's last change.
    """
    content, ownership = recorded_content(state, store.blobs), state.ownership
    pops = []
    for arrival in arrivals:
        carrier = arrival.entry.writer
        owned = _as_fresh(ownership, carrier).with_text(content.texts)
        # Split the lost changes into those that the carrier's lines contain, and those that are still missing.
        found, lost = divide(lost, *file_owners.fresh_change(owned, content))
        if not found:
            continue
        ownership = Ownership.of(file_owners.assign_fresh(owned, frozenset({carrier}), found))
        # The carrier's remaining lines are known to be from this arrival only if it is the file's only change.
        is_only_change = arrival == latest and arrival.entry.is_from_head
        pops.append((arrival, file_owners.assign_fresh(owned, FRESH, moved).lines if is_only_change else None))
    return None if any(hunk.size for hunk in lost) else _Handover(ownership, pops)


def _as_fresh(ownership: Ownership, carrier: Writer) -> Ownership:
    """Mark the carrier's lines as having no writer yet, so that `assign_fresh` can reassign them."""
    return ownership.relabelled(lambda owner: _FRESH_WRITER if owner.agents == carrier.agents else owner)


def _mark_as_pop(store: Store, arrival: Stored, lines: Sequence[Line] | None) -> None:
    """Rewrite ``arrival`` as a move of lines by Git.

    The changes still marked `FRESH` in ``lines`` are the carrier's own, and get a separate entry; see
    `git_moves.with_typed_part`.
    """
    moved = replace(arrival.entry, moved="pop")
    first, *own_edits = git_moves.with_typed_part(store.blobs, moved, arrival.entry.writer, lines)
    store.put_entry(arrival.worktree, arrival.path, first, replaces=arrival.id)
    # `put_entry` computes the status anew, so restore it.
    store.set_status([arrival.id], arrival.status)
    for entry in own_edits:
        store.put_entry(arrival.worktree, arrival.path, entry)

"""Explain why a turn (an agent's work on one prompt) has nothing to undo."""

from collections.abc import Sequence
from contextlib import closing

from synapse_git.base import texts
from synapse_git.changes.turns import review
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, is_called, matches
from synapse_git.changes.undo.choose.adopted_entries import AdoptedEntries
from synapse_git.changes.undo_stack.turn_states import TurnState, TurnStates
from synapse_git.history.lines.writers import YOU
from synapse_git.history.recording.losses.rewinds import REWIND
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import Stored
from synapse_git.history.storage.turns import Turn
from synapse_git.repo import refs

_GONE = "its changes are no longer in the files"
_BY_STATE = {
    TurnState.NO_CHANGES: "it changed no file",
    TurnState.UNDONE: "it is undone already",
    TurnState.ONLY_GIT: "only Git changed files in it, as a pull, a switch or a stash does",
    TurnState.ONLY_IGNORED: "it changed only files that Git ignores",
    TurnState.ONLY_DOUBTFUL: "what changed during it may be yours",
    TurnState.ONLY_SHARED: "what changed during it may be another agent's",
    TurnState.ELSEWHERE: "what is left to undo is in another checkout",
    TurnState.UNRECORDED: "some of its changes could not be recorded, and may count as yours",
    TurnState.FORGOTTEN: "the history no longer has its changes",
}


def explain(work: CheckoutChanges, turn: Turn, pathspecs: Sequence[str] = (), reader: str = "") -> str:
    """Return a clause that says why undoing the turn would change nothing, such as "it is undone already".

    ``reader`` is the agent that will read the text, or '' for the user. Raises: CheckoutError.
    """
    with closing(TurnStates(work, pathspecs)) as states:
        state = states.of(turn)
    if state is TurnState.NO_CHANGES and pathspecs:
        return "it changed nothing there"
    if state is TurnState.ONLY_DOUBTFUL and reader:
        return "what changed during it may be the user's"
    return _BY_STATE.get(state) or _where_it_went(work, turn, pathspecs)


def _where_it_went(work: CheckoutChanges, turn: Turn, pathspecs: Sequence[str]) -> str:
    """Return a clause that says what became of the turn's changes."""
    last_writes = {}
    for stored in review.entries_of(work.store, turn.agent, turn.start, turn.end):
        if stored.worktree == work.worktree and not stored.entry.ignored and matches(stored.path, pathspecs):
            last_writes[stored.path] = stored
    later_changes = [*_changes_after(work, written) for written in last_writes.values()]
    stashes = refs.stash(work.tree.common_dir)
    # `status` is truthy while what the entry took out of the file has not come back.
    if any(stored.status and stored.entry.stash in stashes for stored in later_changes):
        return "its changes are in the stash"
    if branches := {stored.entry.branch for stored in last_writes.values()} - {"", refs.branch(work.tree.git_dir)}:
        return f"its changes were made on the branch {texts.safe(min(branches))}, and are not in the files here"
    if any(stored.entry.reason == REWIND for stored in later_changes):
        return "the agent's own rewind has taken its changes out"
    if any(map(AdoptedEntries(work, turn.agent).new_writer, last_writes.values())):
        return "`adopt` has given its changes to another writer"
    # If there are several later changes, we cannot tell which of them removed the turn's changes.
    if len(later_changes) == 1:
        return _taken_by(work, turn, later_changes[0])
    return _GONE


def _changes_after(work: CheckoutChanges, written: Stored) -> list[Stored]:
    later = []
    for stored in work.store.entries_of(work.worktree, written.path):
        if stored.id <= written.id:
            break
        later.append(stored)
    return later


def _taken_by(work: CheckoutChanges, turn: Turn, change: Stored) -> str:
    """Return a clause that says how ``change``, the only later change, removed the turn's changes."""
    entry = change.entry
    # The change was an undo, or Git only moved the lines, as in a stash or a pull.
    if entry.undone or entry.moved:
        return _GONE
    if is_called(entry.writer.name, turn.agent):
        for later in turns.of(work.store, turn.agent):
            if later.start <= entry.at < later.end:
                return f"turn {later.number} has taken its changes out"
    # The user has put the file back to HEAD's version.
    if entry.writer.name == YOU and entry.clean:
        return "its changes were discarded"
    return _GONE

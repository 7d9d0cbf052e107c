"""After an earlier version of a file is committed, find out who removed the lines that only HEAD has now.

Say Ana adds a line, stages the file, and removes the line again. A commit of the staged version puts the line into
HEAD, so its removal becomes an uncommitted change. The line owners keep no trace of a line that one writer has added
and removed again, so that removal would count as the user's. This module finds the remover in the file's recorded
writes.
"""

from collections.abc import Iterable

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import FRESH, Undone
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage.store import Store
from synapse_git.repo import refs

_MAX_ENTRIES = 50


def assign_removals(store: Store, worktree: int, git_dir: str, drafts: Iterable[Draft]) -> None:
    """Give the removals that a commit has revealed in ``drafts`` to their writers. Raises: CheckoutError.

    Such removals are marked `FRESH` (no writer yet), although the file itself has not changed.
    """
    for draft in drafts:
        lines = draft.owned.lines or ()
        if draft.changed or not any(line.removed_by == FRESH for line in lines):
            continue
        # Handle only commits. A reset also gives HEAD new lines, but those have nothing to do with the recorded writes.
        if any(move.message.startswith("commit") for move in refs.head_log(git_dir, 1)):
            removals = _removals(store, worktree, draft.path)
            # The diff against HEAD may pick other lines than the diffs of the writes did. If only one writer has
            # removed anything, give those lines to that writer too.
            if len({owner.name for removal in removals for owner in removal.owners}) == 1:
                unowned = tuple(line_matching.fingerprint(line.text) for line in lines if line.removed_by == FRESH)
                removals.append(Undone(removals[0].owners, removed=unowned))
            # Passing `FRESH` as the writer leaves the lines that match no removal without a writer.
            draft.owned = draft.owned._replace(lines=line_owners.assign_fresh(lines, FRESH, removals))


def _removals(store: Store, worktree: int, path: str) -> list[Undone]:
    """Return the lines that each write has removed since the file last equalled HEAD's version, newest write first."""
    removals = []
    for stored in store.latest_entries_of(worktree, path, _MAX_ENTRIES):
        entry = stored.entry
        # The file equalled HEAD's version before this write.
        if entry.before is None:
            break
        before = line_matching.split(store.content_of(entry.before))
        for hunk in line_matching.hunks(before, line_matching.split(store.content_of(entry.after))):
            removed = tuple(map(line_matching.fingerprint, before[hunk.start : hunk.end]))
            removals.append(Undone(frozenset({entry.writer}), removed=removed))
    return removals

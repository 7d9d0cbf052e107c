"""The person's lines stay theirs while an agent parks them in Git, whichever of Git's commands brings them back."""

from __future__ import annotations

from synapse_git.base import repo_paths
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import YOU, sessions_of
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.recording.losses.survival import divide
from synapse_git.history.storage import parked_lines
from synapse_git.history.storage.parked_lines import Parked
from synapse_git.history.storage.store import Store
from synapse_git.repo import refs


def note(store: Store, worktree: int, old_head: str, draft: Draft) -> None:
    """Remember the person's lines if HEAD's version of their file has changed during an agent's call."""
    old, sessions = draft.reading.old, sessions_of(draft.cause.writer.agents)
    if old is None or old.ignored or old.base == draft.reading.base_key or not sessions:
        return
    persons = {owner for owner in old.ownership.owners if YOU in owner.candidates and owner.how != "git"}
    if not persons:
        return
    lines = old.ownership.with_text(draft.old.texts).lines or ()
    changes = (*line_owners.added_hunks(lines), *line_owners.removed_hunks(lines))
    if hunks := tuple(hunk for hunk in changes if hunk.owners & persons):
        path, after_entry = repo_paths.to_bytes(draft.path), store.newest_entry_id()
        parked_lines.put(store, Parked(sessions[0], worktree, path, old.copy, old.base, old_head, hunks, after_entry))


def give_back(store: Store, tree: WorkingTree, draft: Draft) -> None:
    """Give the person the parked lines that Git writes, as by ``cherry-pick -n`` or ``checkout COMMIT -- FILE``."""
    if not draft.cause.from_git or draft.reading.clean or draft.popped:
        return
    session = sessions_of(draft.cause.writer.agents)[0]
    records = parked_lines.of_file(store, session, draft.path)
    # During a rebase or merge the lines are on their way into a commit, and an abort loses none.
    if not records or tree.is_rebasing() or refs.exists(tree.git_dir, "MERGE_HEAD"):
        return
    added, removed = line_owners.fresh_change(draft.owned.lines or ())
    hunks = dict.fromkeys(hunk for parked in records for hunk in parked.hunks)
    if back := divide(hunks, added, removed).found:
        draft.returned += back
        draft.unparked = True

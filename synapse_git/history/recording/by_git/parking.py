"""Keep the user as the owner of uncommitted lines that an agent "parks": stores in Git for a while.

Say the user has edited a.py, and an agent makes a temporary commit that includes the edit. Later the agent brings the
lines back, with a reset, a cherry-pick or any other Git command. They must not become the agent's work.

`note` remembers the lines when they leave. `give_back` and `give_back_edited` restore their owner when they return. A
`Draft` is a change of one file that is about to be recorded.
"""

from collections.abc import Sequence

from synapse_git.base import repo_paths
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import YOU, Writers, sessions_of
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.recording.losses.survival import divide
from synapse_git.history.storage import file_owners, parked_lines
from synapse_git.history.storage.parked_lines import Parked
from synapse_git.history.storage.store import Store
from synapse_git.repo import operations


def note(store: Store, worktree: int, old_head: str, draft: Draft) -> None:
    """Remember the user's uncommitted lines if HEAD's version of their file has changed during an agent's call."""
    old, sessions = draft.reading.old, sessions_of(draft.cause.writer.agents)
    # ``old`` is the file's last record. If ``old.base`` equals ``base_key``, HEAD's version has not changed since.
    if old is None or old.ignored or old.base == draft.reading.base_key or not sessions:
        return
    user_writers = {owner for owner in old.ownership.owners if YOU in owner.candidates and owner.how != "git"}
    if not user_writers:
        return
    lines = old.ownership.with_text(draft.old.texts).lines or ()
    changes = (*line_owners.added_hunks(lines), *line_owners.removed_hunks(lines))
    if hunks := tuple(hunk for hunk in changes if hunk.owners & user_writers):
        path, after_entry = repo_paths.to_bytes(draft.path), store.newest_entry_id()
        parked_lines.put(store, Parked(sessions[0], worktree, path, old.copy, old.base, old_head, hunks, after_entry))


def give_back(store: Store, tree: WorkingTree, draft: Draft) -> None:
    """Make the user the owner of parked lines that Git has written back into the file.

    Examples are ``git cherry-pick -n`` and ``git checkout COMMIT -- FILE``.
    """
    # Go on only if the call has run Git and the new content is one of Git's objects. ``popped`` means that the lines
    # have already been traced to a stash entry or a loss.
    if not draft.cause.from_git or draft.reading.clean or draft.popped:
        return
    session = sessions_of(draft.cause.writer.agents)[0]
    records = parked_lines.of_file(store, session, draft.path)
    # During a rebase or merge the lines are on their way into a commit, and an abort loses none.
    if not records or is_under_way(tree):
        return
    added, removed = line_owners.fresh_change(draft.owned.lines or ())
    hunks = dict.fromkeys(*parked.hunks for parked in records)
    if returned_hunks := divide(hunks, added, removed).found:
        # The new lines that match a hunk in ``returned`` go to that hunk's owners.
        draft.returned += returned_hunks
        draft.unparked = True


def give_back_edited(store: Store, draft: Draft) -> None:
    """Restore the history of parked lines that the agent edited while they were committed.

    Say the agent commits the user's line, edits that line, and then resets the commit. Compared with HEAD, the edited
    line looks like the agent's work alone. Record instead that the user added the original, and that the agent replaced
    it.
    """
    writer, old = draft.cause.writer, draft.reading.old
    has_new_base = old is None or old.base != draft.reading.base_key
    if not writer.agents or not has_new_base or draft.reading.clean or draft.owned.lines is None:
        return
    for parked in parked_lines.of_file(store, sessions_of(writer.agents)[0], draft.path):
        owned = file_owners.assign_fresh(draft.owned, frozenset({writer}), draft.returned)
        content = store.blobs.get(parked.copy.blob) or b""
        # ``raw`` is the content on disk, and ``stored`` is what Git would store. Follow Git's conversion of line
        # endings.
        if draft.reading.raw != draft.reading.stored:
            content = content.replace(b"\r\n", b"\n")
        lines = owned.lines or []
        for hunk in parked.hunks:
            lines = _with_originals(lines, hunk, line_matching.split(content))
        if lines != owned.lines:
            draft.owned, draft.returned = owned._replace(lines=_with_removers(lines, parked.hunks)), []


def is_under_way(tree: WorkingTree) -> bool:
    """Return true if a rebase or merge is in progress. Raises: CheckoutError."""
    return operations.is_rebasing(tree.git_dir) or bool(operations.merged_heads(tree.git_dir))


def _with_originals(lines: Sequence[Line], hunk: Undone, parked_texts: Sequence[bytes]) -> list[Line]:
    """Return ``lines`` with the parked lines of ``hunk`` reinserted where an agent has edited them.

    Each original goes above its edited form, and is marked as removed by that agent.
    """
    missing = set(hunk.added).difference(fingerprint(line.text) for line in lines)
    originals = [text for text in parked_texts if fingerprint(text) in missing]
    positions = [
        position for position, line in enumerate(lines) if _includes_an_agent(line.added_by) and not line.removed_by
    ]
    pairs = line_matching.similar_pairs(originals, [lines[position].text for position in positions])
    original_at = {positions[edit]: originals[original] for original, edit in pairs}
    result = []
    for position, line in enumerate(lines):
        if position in original_at:
            result.append(Line(original_at[position], hunk.owners, line.added_by))
        result.append(line)
    return result


def _with_removers(lines: Sequence[Line], hunks: Sequence[Undone]) -> list[Line]:
    """Return ``lines`` with the user credited again for the lines of HEAD that the parked ``hunks`` removed.

    Those removals had been credited to whoever replaced the lines last.
    """
    removers = {text: hunk.owners for hunk in hunks for text in hunk.removed}
    result = []
    for line in lines:
        if line.removed_by and not line.added_by:
            line = line._replace(removed_by=removers.get(fingerprint(line.text), line.removed_by))
        result.append(line)
    return result


def _includes_an_agent(owners: Writers) -> bool:
    # ``how == "git"`` marks the untouched result of a merge or rebase, which the agent has only begun.
    return any(owner.agents and owner.how != "git" for owner in owners)

"""Notice a write from a copy of a file that is older than a landing beneath its uncommitted lines.

The landed lines are committed, so they have no owner, and their removal would pass for an ordinary edit.
"""

from __future__ import annotations

import time
from collections.abc import Iterable

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.writers import CallKind
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage import landed_files, landing_journal
from synapse_git.history.storage.landed_files import LandedFile, Revert
from synapse_git.history.storage.store import Store
from synapse_git.repo import refs


def note(store: Store, worktree: int, tree: WorkingTree, old_head: str, drafts: Iterable[Draft]) -> None:
    """Store which of these changes take landed lines out, or bring them back. Raises: CheckoutError."""
    if not landing_journal.stamp(tree.git_dir):
        return
    for draft in drafts:
        if not draft.changed or not draft.new.texts:
            continue
        for landed in landed_files.watched(store, worktree, draft.path):
            old, new = _old_content(tree, old_head, draft), b"".join(draft.new.texts)
            if landed.lines.are_reverted(old, new):
                if _may_be_stale(tree, old_head, draft, landed):
                    landed_files.put_revert(store, Revert(landed, draft.cause.writer, time.time()))
            elif landed.lines.are_reverted(new, old):
                landed_files.mark_mended(store, landed)


def _old_content(tree: WorkingTree, old_head: str, draft: Draft) -> bytes:
    if draft.reading.old:
        return b"".join(draft.old.texts or ())
    committed = tree.objects.entry(old_head, draft.path)
    if committed is None:
        return b""
    return tree.objects.read(committed.id, HISTORY_MAX_FILE_BYTES) or b""


def _may_be_stale(tree: WorkingTree, old_head: str, draft: Draft, landed: LandedFile) -> bool:
    cause = draft.cause
    if draft.is_merge_result or cause.kind is CallKind.ONLY_GIT:
        return False
    if cause.exact and cause.began > landed.at:  # the edit has quoted the lines
        return False
    reading = draft.reading
    if reading.old:
        has_same_base = reading.old.base == reading.base_key
    else:
        has_same_base = tree.objects.entry(old_head, draft.path) == reading.base
    if has_same_base:
        return not reading.clean
    # A switch, reset or revert takes the lines away on purpose. A commit may follow a stale write at once.
    return any(move.message.startswith("commit") for move in refs.head_log(tree.git_dir, 1))

"""Detect a write from a stale copy of a file that removes the lines of a landing.

A "landing" moves a checkout's HEAD to new commits, and merges their lines into files that have uncommitted edits. An
editor may still have the old text of such a file open. Saving that text removes the landed lines. They are committed
and so have no owner, which would make their removal look like an ordinary edit.
"""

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
    """Record which of these changes remove landed lines, and which bring them back. Raises: CheckoutError."""
    # No landing has ever changed files in this checkout.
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
    """Return the file's content before this change: the last recorded version, or else that of ``old_head``."""
    if draft.reading.old:
        return b"".join(draft.old.texts or ())
    committed = tree.objects.entry(old_head, draft.path)
    if committed is None:
        return b""
    return tree.objects.read(committed.id, HISTORY_MAX_FILE_BYTES) or b""


def _may_be_stale(tree: WorkingTree, old_head: str, draft: Draft, landed: LandedFile) -> bool:
    """Return true if the write may have removed the landed lines by accident, from an out-of-date copy."""
    cause = draft.cause
    if draft.is_merge_result or cause.kind is CallKind.ONLY_GIT:
        return False
    # An edit tool has to quote the lines that it replaces, so the agent has seen the landed lines.
    if cause.exact and cause.began > landed.at:
        return False
    reading = draft.reading
    if reading.old:
        has_same_base = reading.old.base == reading.base_key
    else:
        has_same_base = tree.objects.entry(old_head, draft.path) == reading.base
    if has_same_base:
        # HEAD's version is the same as before. A file that matches it (``clean``) has only had its edits discarded.
        return not reading.clean
    # HEAD's version of the file has changed too. A switch, reset or revert removes the lines on purpose. But a commit
    # may directly follow a stale write.
    return any(move.message.startswith("commit") for move in refs.head_log(tree.git_dir, 1))

"""Merge a pre-commit hook's fixes from the private copy into the checkout, keeping everybody else's changes.

The hook has run in a copy that lacks the other agents' uncommitted lines, so its version of a file cannot simply
replace the checkout's. Each fix is also announced to the edit history, which credits it to the "writers" (agents or the
user) whose changes are being committed.
"""

import os
import stat
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.commit.committing import Part, StagedCommit
from synapse_git.changes.plumbing import fix_merge
from synapse_git.changes.turns.chosen_turns import TurnWork
from synapse_git.history.lines.writers import Writer
from synapse_git.history.recording.by_git import hook_fixes
from synapse_git.history.recording.by_git.hook_fixes import AnnouncedFix
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import replacing
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.replacing import NewFile, Replacer
from synapse_git.isolation.alone import own_changes
from synapse_git.isolation.hooks import hook_copy
from synapse_git.isolation.hooks.hook_copy import Fix
from synapse_git.languages import parsers
from synapse_git.repo.git_objects import TreeEntry

_ATTEMPTS = 3


class MergedFix(NamedTuple):
    """The outcome of merging one fix into the checkout.

    Attributes:
        is_written: the file in the checkout has changed.
        is_complete: the file now has all of the fix.
    """

    path: str
    is_written: bool
    is_complete: bool


class _Credit(NamedTuple):
    """What the edit history needs to know about a fix.

    Attributes:
        writers: who is credited with the fix.
        staged: the blob id of the version that the hook has staged, or ''.
    """

    writers: tuple[Writer, ...]
    staged: str


def apply(commit: StagedCommit, fixes: Sequence[Fix], staged: Mapping[str, TreeEntry | None]) -> list[MergedFix]:
    """Merge each fix into its file in the checkout. Each file is replaced atomically.

    ``staged`` has the index entries that the hook has staged. Raises: CheckoutError.
    """
    tree = commit.work.tree
    writers = {part.file.path: _committed_writers(commit, [part]) for part in commit.parts}
    all_writers = _committed_writers(commit, commit.parts)
    # Drop the announcements of the previous commit.
    hook_fixes.forget(tree.git_dir)
    merged = []
    with Replacer(tree.git_dir) as replacer:
        for fix in fixes:
            entry = staged.get(fix.path)
            credit = _Credit(writers.get(fix.path, all_writers), entry.id if entry else "")
            merged.append(_apply_with_retries(replacer, tree, fix, credit))
    return merged


def _committed_writers(commit: StagedCommit, parts: Sequence[Part]) -> tuple[Writer, ...]:
    # When single turns (an agent's work on one prompt) are committed, a file's `owners` are turns and not writers.
    if isinstance(commit.work, TurnWork):
        return ()
    owners = {owner for part in parts for owner in part.file.owners if commit.chosen(owner)}
    return tuple(sorted(owners, key=lambda owner: (owner.is_uncertain, owner.name)))


def _apply_with_retries(replacer: Replacer, tree: WorkingTree, fix: Fix, credit: _Credit) -> MergedFix:
    attempt = 1
    while True:
        try:
            return _apply(replacer, tree, fix, credit)
        except OSError as error:
            # Retry if somebody saved the file at the same time. But `Rescued` means that a competing save was kept
            # under another name, and a retry would hide the message about that.
            may_retry = isinstance(error, replacing.ConcurrentWrite) and not isinstance(error, replacing.Rescued)
            if attempt == _ATTEMPTS or not may_retry:
                raise CheckoutError(
                    f"the pre-commit hook's fix cannot be written to {repo_paths.show(fix.path)}: {error.strerror}. "
                    "Nothing was committed. Try again"
                ) from error
        attempt += 1


def _apply(replacer: Replacer, tree: WorkingTree, fix: Fix, credit: _Credit) -> MergedFix:
    # A parent directory is now a symlink, so the path leads to another file.
    if tree.is_beyond_link(fix.path):
        return MergedFix(fix.path, is_written=False, is_complete=False)
    full = tree.full(fix.path)
    snapshot = replacing.snapshot(full)
    current = hook_copy.read(full)
    merged, is_complete = _merged(fix, current)
    new_blob = blob_id(merged.content) if merged else ""
    unmerged = "" if is_complete else credit.staged
    announced = AnnouncedFix(repo_paths.to_bytes(fix.path), credit.writers, snapshot.blob, new_blob, unmerged)
    hook_fixes.announce(tree.git_dir, announced)
    if merged == current:
        return MergedFix(fix.path, is_written=False, is_complete=is_complete)
    if merged and stat.S_ISREG(merged.mode) and stat.S_ISREG(snapshot.mode):
        merged = merged._replace(mode=_with_executable_bit(snapshot.mode, merged.mode))
    os.makedirs(os.path.dirname(full), exist_ok=True)
    replacer.replace(full, snapshot, merged)
    return MergedFix(fix.path, is_written=True, is_complete=is_complete)


def _merged(fix: Fix, current: NewFile | None) -> tuple[NewFile | None, bool]:
    """Return the ``current`` file with the fix merged in, and whether the whole fix could be merged."""
    before, after = fix.before, fix.after
    if current in (before, after):
        return after, True
    if not (before and after and current) or any(stat.S_ISLNK(file.mode) for file in (before, after, current)):
        return current, False
    text = fix_merge.merge(base=before.content, current=current.content, fixed=after.content)
    # Drop the fix if merging it would give the file a syntax error.
    if not parsers.source(fix.path, text.content).is_valid and parsers.source(fix.path, current.content).is_valid:
        return current, False
    mode = current.mode if before.mode == after.mode else after.mode
    return NewFile(mode, text.content), text.is_complete


def _with_executable_bit(mode: int, model: int) -> int:
    """Return ``mode``, changed only as needed to be executable exactly if ``model`` is.

    A file thus keeps its permissions, unless the hook has set or cleared its executable bit.
    """
    if mode & stat.S_IXUSR == model & stat.S_IXUSR:
        return mode
    return own_changes.executable_like(model, mode)

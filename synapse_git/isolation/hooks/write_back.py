"""Bring a hook's fixes from the private copy into the checkout, around everybody else's lines."""

from __future__ import annotations

import os
import stat
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import repo_paths
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import fix_merge
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import replacing
from synapse_git.history.storage.replacing import NewFile, Replacer
from synapse_git.isolation.hooks import hook_copy
from synapse_git.isolation.hooks.hook_copy import Fix

_ATTEMPTS = 3


class MergedFix(NamedTuple):
    """``is_written``: the file has changed. ``is_complete``: it has all of the fix."""

    path: str
    is_written: bool
    is_complete: bool


def apply(tree: WorkingTree, fixes: Sequence[Fix]) -> list[MergedFix]:
    """Merge each fix into its file, which is replaced in one step. Raises: CheckoutError."""
    with Replacer(tree.git_dir) as replacer:
        return [_apply_with_retries(replacer, tree, fix) for fix in fixes]


def _apply_with_retries(replacer: Replacer, tree: WorkingTree, fix: Fix) -> MergedFix:
    attempt = 1
    while True:
        try:
            return _apply(replacer, tree, fix)
        except OSError as error:
            # A retry would hide the message about a save that was kept under another name.
            may_retry = isinstance(error, replacing.Changed) and not isinstance(error, replacing.Rescued)
            if attempt == _ATTEMPTS or not may_retry:
                raise CheckoutError(
                    f"the pre-commit hook's fix cannot be written to {repo_paths.show(fix.path)}: {error.strerror}. "
                    "Nothing was committed. Try again"
                ) from error
        attempt += 1


def _apply(replacer: Replacer, tree: WorkingTree, fix: Fix) -> MergedFix:
    if tree.is_beyond_link(fix.path):
        return MergedFix(fix.path, is_written=False, is_complete=False)
    full = tree.full(fix.path)
    standing = replacing.snapshot(full)
    current = hook_copy.read(full)
    merged, is_complete = _merged(fix, current)
    if merged == current:
        return MergedFix(fix.path, is_written=False, is_complete=is_complete)
    if merged and stat.S_ISREG(merged.mode) and stat.S_ISREG(standing.mode):
        merged = merged._replace(mode=_with_executable_bit(standing.mode, merged.mode))
    os.makedirs(os.path.dirname(full), exist_ok=True)
    replacer.replace(full, standing, merged)
    return MergedFix(fix.path, is_written=True, is_complete=is_complete)


def _merged(fix: Fix, current: NewFile | None) -> tuple[NewFile | None, bool]:
    """The file with the fix, and whether that is all of it."""
    before, after = fix.before, fix.after
    if current in (before, after):
        return after, True
    if not (before and after and current) or any(stat.S_ISLNK(file.mode) for file in (before, after, current)):
        return current, False
    text = fix_merge.merge(base=before.content, current=current.content, fixed=after.content)
    mode = current.mode if before.mode == after.mode else after.mode
    return NewFile(mode, text.content), text.is_complete


def _with_executable_bit(mode: int, model: int) -> int:
    """Keep a file's permissions, unless the hook has made it executable or the reverse."""
    if mode & stat.S_IXUSR == model & stat.S_IXUSR:
        return mode
    if model & stat.S_IXUSR:
        return mode | (mode & 0o444) >> 2
    return mode & ~0o111

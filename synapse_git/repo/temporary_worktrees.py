"""Recognise and remove the temporary worktrees that `land` makes. This module starts no Git.

Their names prove nothing: in a repository named ``synapse-git``, a user's worktree can have the same prefix.
So `land` has Git lock each one with the reason `MARK`. That is the first file that Git writes in its git dir.
"""

from __future__ import annotations

import os
import shutil
from contextlib import suppress

from synapse_git.repo import checkout

PREFIX = "synapse-git-land-"
MARK = "temporary worktree of synapse-git land"


def is_marked(git_dir: str) -> bool:
    """Is this the git dir of a temporary worktree?"""
    return checkout.lock_reason(git_dir) == MARK


def is_at(root: str) -> bool:
    """Is the checkout at ``root`` a temporary worktree? False for ''."""
    return bool(root) and is_marked(checkout.at(root))


def remove_all(common_dir: str) -> None:
    """Remove the temporary worktrees, also those of a landing that was killed. The caller has the landing lock."""
    for git_dir in filter(is_marked, checkout.all_git_dirs(common_dir)[1:]):
        # `git worktree remove` refuses a worktree whose creation was killed.
        with suppress(OSError):
            _remove_files(checkout.linked(git_dir), git_dir)
        shutil.rmtree(git_dir, ignore_errors=True)
        with suppress(OSError):
            os.rmdir(os.path.dirname(git_dir))


def _remove_files(root: str, git_dir: str) -> None:
    if os.path.realpath(checkout.at(root)) == os.path.realpath(git_dir):
        shutil.rmtree(root)
    else:  # Git had not filled the folder yet, or the path now belongs to something else
        os.rmdir(root)

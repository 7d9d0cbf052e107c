"""Recognise and remove the temporary worktrees that our command `land` makes. This module does not run Git.

Their names are not enough to recognise them: in a repository named ``synapse-git``, a user's worktree can have the same
prefix. So `land` has Git lock each temporary worktree, with `MARK` as the reason. That lock is the first file that Git
writes in the worktree's git dir.
"""

import os
import shutil
from contextlib import suppress

from synapse_git.repo import checkout

PREFIX = "synapse-git-land-"
MARK = "temporary worktree of synapse-git land"


def is_marked(git_dir: str) -> bool:
    """Return true if this is the git dir of a temporary worktree."""
    return checkout.lock_reason(git_dir) == MARK


def is_at(root: str) -> bool:
    """Return true if the checkout at ``root`` is a temporary worktree. ``root`` may be ''."""
    return bool(root) and is_marked(checkout.at(root))


def remove_all(common_dir: str) -> None:
    """Remove all temporary worktrees, including those of a killed `land`. The caller must hold the landing lock."""
    # The first git dir is the main checkout's.
    for git_dir in filter(is_marked, checkout.all_git_dirs(common_dir)[1:]):
        # Delete the files ourselves, because `git worktree remove` refuses a worktree whose creation was killed.
        with suppress(OSError):
            _remove_files(checkout.linked(git_dir), git_dir)
        shutil.rmtree(git_dir, ignore_errors=True)
        with suppress(OSError):
            os.rmdir(os.path.dirname(git_dir))


def _remove_files(worktree_root: str, git_dir: str) -> None:
    if os.path.realpath(checkout.at(worktree_root)) == os.path.realpath(git_dir):
        shutil.rmtree(worktree_root)
    else:  # Git had not filled the folder yet, or the path now belongs to something else
        os.rmdir(worktree_root)

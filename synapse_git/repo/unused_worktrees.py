"""Tell from Git's own files whether a linked worktree has been abandoned."""

import time

from synapse_git.base import files
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import operations

UNUSED_AFTER_S = 3 * 86_400.0

# Each checkout, commit, reset, stash or move writes one of these files. The reflog is not listed, because `git gc`
# rewrites it even in an unused worktree.
_WRITTEN_BY_USE = ("index", "HEAD", "ORIG_HEAD", "COMMIT_EDITMSG", "gitdir")


def is_unused(git_dir: str) -> bool:
    """Return true if Git has done nothing in this linked worktree for three days, and no operation is unfinished.

    This reads only ``git_dir``, so the worktree may still have uncommitted files.
    """
    names = set(files.names_in(git_dir))
    is_filled_and_linked = {"index", "gitdir", "commondir"} <= names
    if not is_filled_and_linked:
        return False
    used_at = max(files.written_at(f"{git_dir}/{name}") for name in names.intersection(_WRITTEN_BY_USE))
    try:
        return used_at < time.time() - UNUSED_AFTER_S and not operations.unfinished(git_dir)
    except CheckoutError:
        return False

"""Recognise build output without consulting the edit history.

On a full disk, the edit history cannot be written, and so the usual check of a removal fails. But deleting build output
is how an agent makes room. That can be allowed: the history never keeps copies of files in an ignored directory that
tools generate.
"""

import os
from collections.abc import Collection
from functools import cache

from synapse_git.base import layout, repo_paths
from synapse_git.base.errors import SynapseError
from synapse_git.history.storage import selection
from synapse_git.history.storage.selection import RecordingRules
from synapse_git.repo import git, uncommitted

# The hook still has to answer after a check that has used up its own time.
_DEADLINE_S = 1.0


def is_all(paths: Collection[str]) -> bool:
    """Return true if all these absolute paths are build output in guarded checkouts.

    Return false if Git cannot confirm that in time.
    """
    # With a trailing slash, `rm` follows a link. So both the link and its target count.
    real_paths = {os.path.realpath(path) for path in paths}
    for link in filter(os.path.islink, map(os.path.normpath, paths)):
        real_paths.add(os.path.join(os.path.realpath(os.path.dirname(link)), os.path.basename(link)))
    rules_at, is_fully_ignored = cache(RecordingRules.read), cache(_is_fully_ignored)
    try:
        with git.deadline(_DEADLINE_S):
            for real_path in real_paths:
                root = layout.guarded_root(os.path.dirname(real_path))
                if not root:
                    return False
                names = repo_paths.upwards(os.path.relpath(real_path, root))
                directories = [name for name in names if name and rules_at(root).looks_rebuildable(root, name)]
                if not any(is_fully_ignored(root, directory) for directory in reversed(directories)):
                    return False
                if _may_hold_repository(real_path, root):
                    return False
    except SynapseError, OSError:
        return False
    return True


def _is_fully_ignored(root: str, directory: str) -> bool:
    """Return true if Git ignores the directory and everything in it. Raises: CheckoutError."""
    full = f"{root}/{directory}"
    if os.path.islink(full) or not os.path.isdir(full):
        return False
    listing = ["ls-files", "--cached", "--with-tree=HEAD", "--others", "--exclude-standard"]
    if uncommitted.ask(root, [*listing, "--", *uncommitted.specs([directory])]):
        return False
    ignores_itself = os.path.isfile(f"{full}/.gitignore")  # as uv's `.venv` does
    return ignores_itself or bool(git.output(root, "check-ignore", "--", f"./{directory}", ok=(0, 1)))


def _may_hold_repository(place: str, root: str) -> bool:
    """Return true if ``place`` contains a clone or a worktree, or if the search runs out of time.

    Clones that a package manager has made do not count.
    """
    if os.path.lexists(f"{place}/.git"):
        return True
    if os.path.islink(place) or selection.is_dependency(os.path.relpath(place, root)):
        return False
    for _, directories, names in os.walk(place):
        if ".git" in directories or ".git" in names or git.time_left() <= 0:
            return True
        directories[:] = [name for name in directories if not selection.is_dependency(name)]
    return False

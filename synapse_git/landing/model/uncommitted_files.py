"""List the uncommitted files that a landing must not touch, and the files that its tests leave behind."""

import os
from collections.abc import Collection, Mapping
from itertools import batched

from synapse_git.base import files, repo_paths
from synapse_git.merging import worktree_changes
from synapse_git.repo import git
lazy from synapse_git.history.storage import selection

_PATHS_PER_CALL = 500
_STATUS = ("status", "--porcelain", "-z", "--no-renames", "--untracked-files=all", "--ignore-submodules=all")


def changed_paths(root: str, leftovers: Mapping[str, int]) -> list[str]:
    """List the changed and untracked files of a worktree, except for untracked files that are only by-products.

    By-products are compiled files, and ``leftovers`` that nobody has changed since. ``leftovers`` maps each file that
    tests have left behind to its modification time in nanoseconds.
    """

    def is_work(path: str) -> bool:
        return not selection.is_compiled(path) and leftovers.get(path) != _mtime_ns(root, path)

    # `mode` is None for an untracked file.
    return [change.path for change in worktree_changes.find(root) if change.mode is not None or is_work(change.path)]


def untracked(root: str, paths: Collection[str]) -> list[str]:
    """Select the ``paths`` that neither the index nor HEAD has."""
    tracked = set(git.output(root, "ls-files", "-z", "--with-tree=HEAD").split("\0"))
    return [path for path in paths if path not in tracked]


def untracked_until(root: str, moment: float) -> dict[str, int]:
    """Map each untracked file that was last changed by the time ``moment`` to its modification time in nanoseconds."""
    mtimes = {}
    for path in git.output(root, "ls-files", "-z", "--others", "--exclude-standard").split("\0")[:-1]:
        status = files.stat_or_none(f"{root}/{path}", follow_symlinks=False)
        if status and status.st_ctime <= moment:
            mtimes[path] = status.st_mtime_ns
    return mtimes


def blocking(root: str, paths: Collection[str]) -> list[str]:
    """List the uncommitted files, including ignored ones, that writing ``paths`` would overwrite or remove."""
    parents = {directory for path in paths for directory in repo_paths.upwards(os.path.dirname(path)) if directory}
    # Writing docs/a.md would also remove a file or symlink that is called "docs".
    non_directories = [path for path in parents if os.path.islink(f"{root}/{path}") or os.path.isfile(f"{root}/{path}")]
    to_check = sorted({*paths, *non_directories})
    uncommitted = set[str]()
    for batch in batched((f":(literal){path}" for path in to_check), _PATHS_PER_CALL, strict=False):
        entries = git.output(root, *_STATUS, "--ignored", "--", *batch).split("\0")[:-1]
        uncommitted.update(entry[3:] for entry in entries)
    return sorted(uncommitted)


def _mtime_ns(root: str, path: str) -> int:
    status = files.stat_or_none(f"{root}/{path}", follow_symlinks=False)
    return status.st_mtime_ns if status else 0

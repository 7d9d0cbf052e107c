"""Uncommitted files that a landing must not touch, and those that its tests leave behind."""

from __future__ import annotations

import os
from collections.abc import Collection, Mapping
from contextlib import suppress

from synapse_git.base import repo_paths
from synapse_git.merging import worktree_changes
from synapse_git.repo import git

_PATHS_PER_CALL = 500
_STATUS = ("status", "--porcelain", "-z", "--no-renames", "--untracked-files=all", "--ignore-submodules=all")


def changed_paths(root: str, leftovers: Mapping[str, int]) -> list[str]:
    """Changed and untracked files, except compiled ones, and ``leftovers`` of tests that nobody has changed since."""

    def is_work(path: str) -> bool:
        from synapse_git.history.storage import selection  # most worktrees have no untracked file

        return not selection.is_compiled(path) and leftovers.get(path) != _written(root, path)

    return [one.path for one in worktree_changes.find(root) if one.mode is not None or is_work(one.path)]


def untracked(root: str, paths: Collection[str]) -> list[str]:
    """Select the ``paths`` that neither the index nor HEAD has."""
    tracked = set(git.output(root, "ls-files", "-z", "--with-tree=HEAD").split("\0"))
    return [path for path in paths if path not in tracked]


def untracked_until(root: str, moment: float) -> dict[str, int]:
    """The untracked files that were last changed before ``moment``, each with its modification time in ns."""
    found = {}
    for path in git.output(root, "ls-files", "-z", "--others", "--exclude-standard").split("\0")[:-1]:
        with suppress(OSError):
            about = os.lstat(f"{root}/{path}")
            if about.st_ctime <= moment:
                found[path] = about.st_mtime_ns
    return found


def blocking(root: str, paths: Collection[str]) -> list[str]:
    """The uncommitted files, ignored ones too, that writing ``paths`` would overwrite or remove."""
    above = {directory for path in paths for directory in repo_paths.upwards(os.path.dirname(path)) if directory}
    blocking = [one for one in above if os.path.islink(f"{root}/{one}") or os.path.isfile(f"{root}/{one}")]
    asked = sorted({*paths, *blocking})
    found = set[str]()
    for start in range(0, len(asked), _PATHS_PER_CALL):
        batch = [f":(literal){path}" for path in asked[start : start + _PATHS_PER_CALL]]
        found.update(entry[3:] for entry in git.output(root, *_STATUS, "--ignored", "--", *batch).split("\0")[:-1])
    return sorted(found)


def _written(root: str, path: str) -> int:
    try:
        return os.lstat(f"{root}/{path}").st_mtime_ns
    except OSError:
        return 0

"""Read the setting ``land.bases``, which lists the long-lived branches that others are merged into.

The setting is in a tracked file, so it can be read from a checkout or from a branch's last commit.
"""

import os
import stat
from contextlib import closing
from functools import lru_cache
from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.repo import git, guard_settings, settings
from synapse_git.repo.branch_refs import Ref
from synapse_git.repo.git_objects import GitObjects

_CACHED_COMMITS = 32


class BaseList(NamedTuple):
    """The value of ``land.bases``. If it is unknown, ``problem`` says why, and how to fix that."""

    patterns: str = ""
    problem: str = ""


def in_checkout(root: str) -> BaseList:
    return _base_list(guard_settings.read_file(root))


def on_branch(common_dir: str, branch: Ref) -> BaseList:
    """Return the list that is committed on ``branch``. Raises: CheckoutError."""
    name = repo_paths.show(f"{branch.short}:{guard_settings.FILE}")
    try:
        content = _committed(common_dir, branch.commit)
    except git.GitFailed:
        return BaseList(problem=f"{name} cannot be read. See, or fetch it: git show {texts.shell(name)}")
    if not content:
        return BaseList()
    return _base_list(guard_settings.read_content(content, name))


def _base_list(file: guard_settings.TrackedFile) -> BaseList:
    if settings.LAND_BASES in file.values:
        return BaseList(file.values[settings.LAND_BASES])
    # The file has no valid list. Any error in the file may come from a mistyped list, so report the first.
    return BaseList(problem="".join(file.errors[:1]))


@lru_cache(_CACHED_COMMITS)
def _committed(common_dir: str, commit: str) -> bytes:
    """Return the content of the settings file in ``commit``, or b'' if there is no such file.

    Raises: GitFailed, if the file is too large or has not been fetched.
    """
    with closing(GitObjects(common_dir)) as objects:
        entry = objects.entry(commit, guard_settings.FILE)
        if entry and stat.S_ISLNK(entry.mode):
            target = repo_paths.from_bytes(_read(objects, entry.id))
            entry = objects.entry(commit, os.path.normpath(target))
        return _read(objects, entry.id) if entry else b""


def _read(objects: GitObjects, blob: str) -> bytes:
    content = objects.read(blob, guard_settings.MAX_FILE_BYTES)
    if content is None:
        raise git.GitFailed(f"the object {blob} is missing or too large")
    return content

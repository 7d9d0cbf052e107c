"""Read ``land.bases`` from the versions of the tracked settings file."""

from __future__ import annotations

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
    """``problem``: why the list is not known, with the fix; '' if it is."""

    patterns: str = ""
    problem: str = ""


def in_checkout(root: str) -> BaseList:
    return _base_list(guard_settings.read_file(root))


def on_branch(common_dir: str, branch: Ref) -> BaseList:
    """The list that is committed on ``branch``. Raises: CheckoutError."""
    name = repo_paths.show(f"{branch.short}:{guard_settings.FILE}")
    try:
        content = _committed(common_dir, branch.commit)
    except git.GitFailed:
        return BaseList(problem=f"{name} cannot be read. See, or fetch it: git show {texts.shell(name)}")
    if not content:
        return BaseList()
    return _base_list(guard_settings.read_content(content, name))


def _base_list(file: guard_settings.TrackedFile) -> BaseList:
    """In a file without a valid list, any error may be the mistyped list."""
    if settings.LAND_BASES in file.values:
        return BaseList(file.values[settings.LAND_BASES])
    return BaseList(problem="".join(file.errors[:1]))


@lru_cache(_CACHED_COMMITS)
def _committed(common_dir: str, commit: str) -> bytes:
    """The file's content, empty if there is none. Raises: GitFailed, if it is too large or not fetched."""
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

"""Read the setting ``land.bases``, which lists the long-lived branches that others are merged into.

The setting is in a tracked file, so it can be read from a checkout or from a branch's last commit.
"""

from typing import NamedTuple

from synapse_git.base import repo_paths, texts
from synapse_git.repo import git, settings, tracked_file
from synapse_git.repo.branch_refs import Ref


class BaseList(NamedTuple):
    """The value of ``land.bases``. If it is unknown, ``problem`` says why, and how to fix that."""

    patterns: str = ""
    problem: str = ""


def in_checkout(root: str) -> BaseList:
    return _base_list(tracked_file.read_file(root))


def on_branch(common_dir: str, branch: Ref) -> BaseList:
    """Return the list that is committed on ``branch``. Raises: CheckoutError."""
    name = repo_paths.show(f"{branch.short}:{tracked_file.FILE}")
    try:
        content = tracked_file.committed(common_dir, branch.commit)
    except git.GitFailed:
        return BaseList(problem=f"{name} cannot be read. See, or fetch it: git show {texts.shell(name)}")
    if not content:
        return BaseList()
    return _base_list(tracked_file.read_content(content, name))


def _base_list(file: tracked_file.TrackedFile) -> BaseList:
    if settings.LAND_BASES in file.values:
        return BaseList(file.values[settings.LAND_BASES])
    # The file has no valid list. Any error in the file may come from a mistyped list, so report the first.
    return BaseList(problem="".join(file.errors[:1]))

"""Worktrees that Git has a record of, and whose directory is not at the recorded path.

Such a worktree need not be gone. It may be on a disk that is not mounted, or belong to a container or a host that has
the repository at another path. ``git worktree prune`` would delete its index and HEAD. This module starts no Git.
"""

from __future__ import annotations

import os
from typing import NamedTuple

from synapse_git.base import layout, repo_paths, texts
from synapse_git.repo import checkout, checkout_ids


class Unseen(NamedTuple):
    """``recorded``: the path that Git has; ``found_at``: where it lies in or beside the checkout, else ''.

    ``is_locked``: ``git worktree prune`` leaves it alone.
    """

    git_dir: str
    recorded: str
    found_at: str
    is_locked: bool


def of(common_dir: str) -> list[Unseen]:
    """All such worktrees of the repository."""
    tops = [os.path.dirname(common_dir)]
    missing = {}
    for git_dir in checkout.all_git_dirs(common_dir)[1:]:
        try:
            recorded = checkout.linked(git_dir)
        except OSError:
            continue
        if os.path.lexists(recorded + "/.git"):
            tops.append(recorded)
        else:
            missing[git_dir] = recorded
    tops.append(os.path.dirname(tops[0]))
    return [
        Unseen(git_dir, recorded, _search(git_dir, recorded, tops), os.path.lexists(git_dir + "/locked"))
        for git_dir, recorded in missing.items()
    ]


def has_other_side(common_dir: str) -> bool:
    """Do a host and a container share the repository? Raises: CheckoutError.

    That shows if the other side has the guard too, or if the checkout is mounted by itself.
    """
    if os.path.ismount(common_dir) or os.path.ismount(os.path.dirname(common_dir)):
        return True
    return any(binding.is_elsewhere() for binding in checkout_ids.bindings(common_dir))


def advice(common_dir: str, recorded: str) -> str:
    """What to do about the worktree that is not at ``recorded``. The command in it touches no other worktree."""
    for one in of(common_dir):
        if one.recorded == recorded and one.found_at:
            place = repo_paths.show(one.found_at)
            return f"It is at {place} here, and was made under another path, as in a container. Run the command there"
    return (
        "It may be in a container, or on a disk that is not mounted. "
        f"Only if you have deleted it: git worktree remove {texts.shell(recorded)}"
    )


def _search(git_dir: str, recorded: str, tops: list[str]) -> str:
    """Try each tail of the recorded path below each of ``tops``, the longest tail first."""
    parts = recorded.strip("/").split("/")
    for start in range(len(parts)):
        for top in tops:
            root = os.path.join(top, *parts[start:])
            if _points_to(root, git_dir):
                return root
    return ""


def _points_to(root: str, git_dir: str) -> bool:
    """Does the ``.git`` file in ``root`` name ``git_dir``, by this path or by one that does not exist here?"""
    target = layout.git_dir_of(root)
    if not target.endswith(f"/worktrees/{os.path.basename(git_dir)}"):
        return False
    return not os.path.exists(target) or os.path.realpath(target) == os.path.realpath(git_dir)

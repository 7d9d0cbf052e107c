"""Find "unseen" worktrees: Git has a record of them, but their directory is not at the recorded path.

Such a worktree need not be gone. It may be on a disk that is not mounted, or belong to a container or a host that has
the repository at another path. ``git worktree prune`` would delete its index and HEAD. This module does not run Git.
"""

import os
from typing import NamedTuple

from synapse_git.base import layout, repo_paths, texts
from synapse_git.repo import checkout, checkout_ids


class Unseen(NamedTuple):
    """A worktree that is not at its recorded path.

    Attributes:
        recorded: the path that Git has recorded.
        found_at: where we found the worktree instead, in or beside a checkout, or '' if we did not find it.
        is_locked: the worktree is locked, so ``git worktree prune`` leaves it alone.
    """

    git_dir: str
    recorded: str
    found_at: str
    is_locked: bool


def of(common_dir: str) -> list[Unseen]:
    """List the unseen worktrees of the repository."""
    search_dirs = [os.path.dirname(common_dir)]
    missing = {}
    # Skip the first git dir, which is the main checkout's.
    for git_dir in checkout.all_git_dirs(common_dir)[1:]:
        try:
            recorded = checkout.linked(git_dir)
        except OSError:
            continue
        if os.path.lexists(recorded + "/.git"):
            search_dirs.append(recorded)
        else:
            missing[git_dir] = recorded
    search_dirs.append(os.path.dirname(search_dirs[0]))
    return [
        Unseen(git_dir, recorded, _search(git_dir, recorded, search_dirs), os.path.lexists(git_dir + "/locked"))
        for git_dir, recorded in missing.items()
    ]


def has_other_side(common_dir: str) -> bool:
    """Return true if a host and a container seem to share the repository. Raises: CheckoutError.

    We can detect that if the other side has our guard too, or if the checkout is itself a mount point.
    """
    if os.path.ismount(common_dir) or os.path.ismount(os.path.dirname(common_dir)):
        return True
    # A "binding" names a hub (our background server) that guards this repository. It is "elsewhere" if that hub's state
    # cannot be found here.
    return any(binding.is_elsewhere() for binding in checkout_ids.bindings(common_dir))


def advice(common_dir: str, recorded: str) -> str:
    """Return advice for the user about the worktree that is missing at ``recorded``.

    The suggested command affects no other worktree.
    """
    for worktree in of(common_dir):
        if worktree.recorded == recorded and worktree.found_at:
            place = repo_paths.show(worktree.found_at)
            return f"It is at {place} here, and was made under another path, as in a container. Run the command there"
    return (
        "It may be in a container, or on a disk that is not mounted. "
        f"Only if you have deleted it: git worktree remove {texts.shell(recorded)}"
    )


def _search(git_dir: str, recorded: str, search_dirs: list[str]) -> str:
    """Return the path at which the worktree really is, or '' if it is not found.

    For the recorded path ``/a/b/c``, this tries ``a/b/c``, then ``b/c``, then ``c`` in each of ``search_dirs``.
    """
    parts = recorded.strip("/").split("/")
    for start in range(len(parts)):
        for directory in search_dirs:
            root = os.path.join(directory, *parts[start:])
            if _points_to(root, git_dir):
                return root
    return ""


def _points_to(root: str, git_dir: str) -> bool:
    """Return true if the ``.git`` file in ``root`` names ``git_dir``, possibly by a path that does not exist here."""
    target = layout.git_dir_of(root)
    if not target.endswith(f"/worktrees/{os.path.basename(git_dir)}"):
        return False
    return not os.path.exists(target) or os.path.realpath(target) == os.path.realpath(git_dir)

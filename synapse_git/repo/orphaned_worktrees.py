"""Detect and repair "orphans": worktrees whose files still exist, but whose record has been pruned.

The record is the directory ``.git/worktrees/NAME``. Without it, Git no longer works in the worktree.
"""

import os

from synapse_git.base import layout, texts
from synapse_git.repo import checkout, ref_lists, refs
from synapse_git.repo.checkout import Checkout


def is_orphan(root: str, common_dir: str) -> bool:
    """Return true if the ``.git`` file in ``root`` points to a record of this repository that is gone.

    This does not run Git.
    """
    if not os.path.isfile(f"{root}/.git"):
        return False
    record = os.path.realpath(layout.git_dir_of(root))
    return os.path.dirname(record) == f"{os.path.realpath(common_dir)}/worktrees" and not os.path.exists(record)


def repair_command(here: Checkout, root: str, head: str) -> str:
    """Return a shell command that gives the orphan at ``root`` a new record, without changing its files.

    ``git worktree repair`` alone cannot do that. ``head`` is the orphan's last known commit. Raises: CheckoutError.
    """
    branch = _free_branch_at(here, head)
    start = texts.shell(branch) if branch else f"--detach {head or 'HEAD'}"
    scratch = f"{root}.repair"
    steps = (
        f"git -C {texts.shell(here.root)} worktree add -q --no-checkout {texts.shell(scratch)} {start}",
        f"mv {texts.shell(scratch + '/.git')} {texts.shell(root + '/.git')}",
        f"rmdir {texts.shell(scratch)}",
        f"git -C {texts.shell(root)} worktree repair",
        f"git -C {texts.shell(root)} reset -q",
    )
    return " && ".join(steps)


def _free_branch_at(here: Checkout, commit: str) -> str:
    """Return the only branch at ``commit`` that no worktree has checked out, or '' if there are none or several."""
    if not commit:
        return ""
    at_commit = ref_lists.tips(here.root, "refs/heads", at=commit, missing="empty")
    branches = {ref.removeprefix("refs/heads/") for ref in at_commit}
    branches -= {refs.branch(git_dir) for git_dir in checkout.all_git_dirs(here.common_dir)}
    return branches.pop() if len(branches) == 1 else ""

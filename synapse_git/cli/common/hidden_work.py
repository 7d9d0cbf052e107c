"""Wait while the hooks of somebody's commit have put the uncommitted work aside."""

from __future__ import annotations

import time

from synapse_git.base import files
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index_lock
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.repo.project_hooks import LONGEST_HOOKS_S

# Agents' commands mostly time out after two minutes.
_PATIENCE_S = 90.0
_POLL_S = 0.2


def wait_until_back(context: Context, work: Work, since: float = 0.0) -> None:
    """Return once the history has the work again. ``since``: the Unix time of an earlier call, which saves work.

    Raises: CheckoutError, if the hooks take too long.
    """
    deadline = time.monotonic() + _PATIENCE_S
    handled_at = since or time.time() - LONGEST_HOOKS_S
    # The next commit may hide the work again at once.
    while removals := work.store.removals_since(work.worktree, handled_at):
        handled_at = max(removal.entry.at for removal in removals)
        _wait_for_hooks(work, handled_at, deadline)
        work_access.refresh(context, work.store, work.tree.root)  # also if they have ended just now


def _wait_for_hooks(work: Work, removed_at: float, deadline: float) -> None:
    from synapse_git.repo import running_hooks  # slow to load

    root, git_dir = work.tree.root, work.tree.git_dir

    def are_running() -> bool:
        # A sandbox hides other processes, but not the lock that most commits hold.
        locked_at = files.written_at(index_lock.path(git_dir))
        return removed_at - LONGEST_HOOKS_S < locked_at <= removed_at or running_hooks.are_running(root, git_dir)

    if not are_running() or running_hooks.have_started_us(root, git_dir):
        return
    output.message("Waiting for the hooks of a commit, which have put uncommitted work aside…")
    while are_running():
        if time.monotonic() > deadline:
            raise CheckoutError("those hooks are still running, so nothing was run. Try again when that commit is done")
        time.sleep(_POLL_S)

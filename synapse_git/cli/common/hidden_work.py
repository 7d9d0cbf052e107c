"""Wait while the hooks of somebody's commit have temporarily removed the uncommitted changes.

A pre-commit hook may stash the unstaged changes while it runs. A command that reads the checkout at that moment would
miss them.
"""

import time

from synapse_git.base import files, polling
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index_lock
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.repo.project_hooks import LONGEST_HOOKS_S
lazy from synapse_git.repo import running_hooks

# Agents' commands mostly time out after two minutes.
_PATIENCE_S = 90.0
_POLL_S = 0.2


def wait_until_back(context: Context, work: CheckoutChanges, since: float = 0.0) -> None:
    """Wait until the hooks that removed the changes have ended, and the edit history shows the changes again.

    ``since`` is the Unix time of an earlier call. Removals before that time need no second check.

    Raises: CheckoutError, if the hooks take too long.
    """
    deadline = time.monotonic() + _PATIENCE_S
    handled_at = since or time.time() - LONGEST_HOOKS_S
    # This is a loop because the next commit may remove the changes again at once.
    while removals := work.store.removals_since(work.worktree, handled_at):
        handled_at = max(removal.entry.at for removal in removals)
        _wait_for_hooks(work, handled_at, deadline)
        # Refresh even if there was no wait, since the hooks may have ended just now.
        work_access.refresh(context, work.store, work.tree.root)


def _wait_for_hooks(work: CheckoutChanges, removed_at: float, deadline: float) -> None:
    root, git_dir = work.tree.root, work.tree.git_dir

    def are_running() -> bool:
        # A sandbox hides other processes, but not the index lock, which most commits hold. So check both.
        locked_at = files.written_at(index_lock.path(git_dir))
        return removed_at - LONGEST_HOOKS_S < locked_at <= removed_at or running_hooks.are_running(root, git_dir)

    if not are_running() or running_hooks.have_started_us(root, git_dir):
        return
    output.message("Waiting for the hooks of a commit, which have put uncommitted work aside…")
    if not polling.wait_until(lambda: not are_running(), deadline - time.monotonic(), _POLL_S):
        raise CheckoutError("those hooks are still running, so nothing was run. Try again when that commit is done")

"""Hold writes back while the hooks of a commit have put uncommitted work aside.

pre-commit, lint-staged and lefthook take unstaged changes out, run their checks, and put the changes back. If that
does not apply, or a check fails, they reset every tracked file first. Whatever was written meanwhile is gone then.
What is written just before is hidden unrecorded, and would come back as the committer's.
"""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterable
from functools import partial
from weakref import WeakKeyDictionary

from synapse_git.base import files
from synapse_git.repo import git, running_hooks
from synapse_git.repo.project_hooks import LONGEST_HOOKS_S
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.watch.watched_checkout import WatchedCheckout

# Maximum time that a write waits before it is denied.
_WAIT_S = 4.5
_POLL_S = 0.1
# How long pre-commit may take to start.
_START_S = 10.0


class CommitHooks:
    def __init__(self) -> None:
        # The newest removal that no running hook can have made. This saves reading the process table at each call.
        self._cleared: WeakKeyDictionary[WatchedCheckout, int] = WeakKeyDictionary()

    def wait_until_work_is_back(self, checkouts: Iterable[WatchedCheckout]) -> bool:
        """Did it have to wait? The history must be up to date. Raises: Denied, CheckoutError."""
        deadline = time.monotonic() + min(_WAIT_S, git.time_left() - 1)
        waited = False
        for watched in checkouts:
            root, git_dir = watched.root, watched.recorder.tree.git_dir
            if _may_run_pre_commit(root, git_dir):
                waited |= _wait_while(partial(running_hooks.are_about_to_stash, root), deadline)
            removal = _newest_removal(watched)
            if removal > self._cleared.get(watched, 0):
                waited |= _wait_while(partial(running_hooks.are_running, root, git_dir), deadline)
                self._cleared[watched] = removal
        return waited


def _wait_while(is_busy: Callable[[], bool], deadline: float) -> bool:
    """Did it have to wait? Raises: Denied, at the deadline."""
    waited = False
    while is_busy():
        if time.monotonic() > deadline:
            reason = (
                "the hooks of a commit have put the uncommitted work in this checkout aside, and may drop what "
                "is written now."
            )
            way = "Wait until that commit is done, read the files again, and repeat the call."
            raise Denied(Explanation(reason, (way,)))
        waited = True
        time.sleep(_POLL_S)
    return waited


def _may_run_pre_commit(root: str, git_dir: str) -> bool:
    """Check cheaply before reading the process table. A commit holds the index lock, or has just written the index."""
    if not os.path.exists(f"{root}/.pre-commit-config.yaml"):
        return False
    return os.path.exists(f"{git_dir}/index.lock") or files.written_at(f"{git_dir}/index") > time.time() - _START_S


def _newest_removal(watched: WatchedCheckout) -> int:
    """The id of the last recent entry that took work out of a file, not counting edit tools; 0 if there is none."""
    recorder = watched.recorder
    removals = recorder.store.removals_since(recorder.id, time.time() - LONGEST_HOOKS_S)
    return removals[0].id if removals else 0

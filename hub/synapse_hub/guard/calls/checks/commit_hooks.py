"""Delay an agent's writes while the hooks of a commit have set the uncommitted changes aside.

pre-commit, lint-staged and lefthook take the unstaged changes out of the files, run their checks, and put the changes
back. If the changes no longer apply, or a check fails, these tools first reset every tracked file. Anything that an
agent wrote meanwhile is then lost.

A write just before the changes are taken out is a problem too. It would be hidden before we have recorded it, and when
it came back we would attribute it to the committer.
"""

import os
import time
from collections.abc import Callable, Iterable
from functools import partial
from weakref import WeakKeyDictionary

from synapse_git.base import files
from synapse_git.repo import running_hooks
from synapse_git.repo.project_hooks import LONGEST_HOOKS_S
from synapse_hub.guard.calls.checks.short_wait import ShortWait
from synapse_hub.guard.denial import Explanation
from synapse_hub.watch.watched_checkout import WatchedCheckout

# How long pre-commit may take to start.
_START_S = 10.0
_WORK_IS_ASIDE = Explanation(
    "the hooks of a commit have put the uncommitted work in this checkout aside, and may drop what is written now.",
    ("Wait until that commit is done, read the files again, and repeat the call.",),
)


class CommitHooks:
    def __init__(self) -> None:
        # For each checkout: the id of the newest removal of changes that we know no running hook has made. This saves
        # reading the process table at every call.
        self._cleared: WeakKeyDictionary[WatchedCheckout, int] = WeakKeyDictionary()

    def wait_until_work_is_back(self, checkouts: Iterable[WatchedCheckout]) -> bool:
        """Wait until no commit hook has changes set aside in these checkouts. Return true if we had to wait.

        The edit history must be up to date. Raises: Denied, CheckoutError.
        """
        wait = ShortWait()
        for watched in checkouts:
            root, git_dir = watched.root, watched.recorder.tree.git_dir
            if _may_run_pre_commit(root, git_dir):
                _wait_while(wait, partial(running_hooks.are_about_to_stash, root))
            removal = _newest_removal(watched)
            if removal > self._cleared.get(watched, 0):
                _wait_while(wait, partial(running_hooks.are_running, root, git_dir))
                self._cleared[watched] = removal
        return wait.has_waited


def _wait_while(wait: ShortWait, is_busy: Callable[[], bool]) -> None:
    wait.until_clear(lambda: _WORK_IS_ASIDE if is_busy() else None)


def _may_run_pre_commit(root: str, git_dir: str) -> bool:
    """Return true if pre-commit may be running. This is a cheap test before reading the process table."""
    if not os.path.exists(f"{root}/.pre-commit-config.yaml"):
        return False
    # A running commit holds the index lock, or has just written the index.
    return os.path.exists(f"{git_dir}/index.lock") or files.written_at(f"{git_dir}/index") > time.time() - _START_S


def _newest_removal(watched: WatchedCheckout) -> int:
    """Return the id of the newest recent history entry that removed changes from a file, or 0.

    Removals by edit tools do not count.
    """
    recorder = watched.recorder
    removals = recorder.store.removals_since(recorder.id, time.time() - LONGEST_HOOKS_S)
    return removals[0].id if removals else 0

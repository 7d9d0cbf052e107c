"""Unregister the worktrees that Git no longer lists.

The hub keeps a register of worktrees. A periodic "sweep" compares that register with the disk. The edit history of an
unregistered worktree stays until it expires.
"""

import logging
import os
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Collection, Sequence
from contextlib import closing, suppress
from itertools import batched

from synapse_git.base import files, os_paths
from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.base.errors import CheckoutError
from synapse_git.history.storage import location
from synapse_git.history.storage.store import Store
from synapse_git.repo import checkout, checkout_ids
from synapse_git.views import unseen_turns
from synapse_hub.core.commands import ForgetWorktrees
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.service.services import Services
from synapse_hub.threads import in_thread

_EVERY_S = 4.0
_MAX_PER_COMMAND = 500

log = logging.getLogger("synapse_hub")


class RemovedWorktrees:
    def __init__(self, services: Services) -> None:
        self._services = services
        self._sweeping = threading.Lock()
        self._due = 0.0
        # The ids of the worktrees that the last sweep found to be removed. None before the first sweep.
        self._noticed: set[str] | None = None
        # A cache by repository: a stamp that shows whether its git dirs have changed, and its worktrees' ids.
        self._listed: dict[str, tuple[object, set[str]]] = {}

    def run_upkeep(self) -> None:
        """Start a sweep in the background if one is due. This returns at once, even if a disk hangs."""
        # `behind` means that another hub that shares the journal may be the leader.
        if time.monotonic() >= self._due and not self._services.hub.behind and self._sweeping.acquire(blocking=False):
            self._due = time.monotonic() + _EVERY_S
            in_thread(self._sweep_and_log)

    def _sweep_and_log(self) -> None:
        try:
            self._sweep()
        except Exception:
            log.exception("removed worktrees were not forgotten")
        finally:
            self._sweeping.release()

    def _sweep(self) -> None:
        """Unregister the removed worktrees that have no claims.

        After the hub's first sweep, a worktree must be missing in two sweeps in a row. That leaves time to report the
        changes that were lost by its removal.
        """
        by_repository = defaultdict[str, list[WorktreeRegistered]](list)
        for entry in self._services.hub.state.worktrees.values():
            if entry.repository:
                by_repository[entry.repository].append(entry)
        removed = [*self._removed(repository, entries) for repository, entries in by_repository.items()]
        self._listed = {repository: known for repository, known in self._listed.items() if repository in by_repository}
        previously_removed, self._noticed = self._noticed, {entry.worktree for entry in removed}
        claimed = self._services.claims.worktrees() if removed else set()
        due = [
            one
            for one in removed
            if one.worktree not in claimed and (previously_removed is None or one.worktree in previously_removed)
        ]
        for batch in batched(due, _MAX_PER_COMMAND, strict=False):
            self._services.hub.transact(ForgetWorktrees(entries=batch))
        for repository in {entry.repository for entry in due}:
            self._close_turns(repository)

    def _close_turns(self, repository: str) -> None:
        """Stop tracking the agents' turns (their work on single prompts) in the repository's removed worktrees."""
        folder = location.folder(os.environ, repository)
        if location.exists(folder) and os.path.isdir(repository):
            with suppress(CheckoutError), closing(Store(folder)) as store:
                unseen_turns.close_those_of_removed_worktrees(os.environ, store, repository)

    def _removed(self, repository: str, entries: Sequence[WorktreeRegistered]) -> list[WorktreeRegistered]:
        """Return the ``entries`` whose worktrees have been removed."""
        # An entry is suspect if its `.git` is gone, or if another entry has the same path. Two entries can share a path
        # because a new worktree at the path of an old one gets a different id.
        entries_per_root = Counter(map(_root, entries))
        suspects = [
            one for one in entries if entries_per_root[_root(one)] > 1 or not os.path.lexists(f"{_root(one)}/.git")
        ]
        if not suspects:
            return []
        if not os.path.isdir(repository):
            return self._of_missing_repository(repository, suspects)
        try:
            listed = self._ids(repository)
        except CheckoutError, OSError:
            return []
        removed = [entry for entry in suspects if entry.worktree not in listed]
        if len(removed) == len(entries):
            # `status --all` and `log --all` find a repository only through the register, so one entry stays.
            removed.remove(max(removed, key=lambda entry: entry.at))
        return removed

    def _of_missing_repository(
        self, repository: str, entries: Collection[WorktreeRegistered]
    ) -> list[WorktreeRegistered]:
        """Return the ``entries`` to unregister when the repository itself is missing.

        If its parent directory is also missing or empty, the disk may only be unmounted. Then return only the entries
        that are older than the history's retention time.
        """
        if files.names_in(os.path.dirname(repository.removesuffix("/.git"))):
            return [*entries]
        return [entry for entry in entries if entry.at < self._services.hub.now() - HISTORY_RETENTION_SECONDS]

    def _ids(self, repository: str) -> set[str]:
        """Return the ids of the worktrees that Git lists for the repository."""
        git_dirs = checkout.all_git_dirs(repository)
        stamp = [files.stamp(f"{git_dir}/{checkout_ids.FOLDER}") for git_dir in git_dirs]
        known = self._listed.get(repository)
        if known is None or known[0] != stamp:
            known = stamp, {f"wt:{checkout_ids.lookup(git_dir, 'worktree')}" for git_dir in git_dirs}
            self._listed[repository] = known
        return known[1]


def _root(entry: WorktreeRegistered) -> str:
    return os_paths.from_wire(entry.root)

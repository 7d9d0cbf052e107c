"""List the files in which the user, and not an agent, has uncommitted changes. Start at `UsersFiles.of`.

The hub's file watcher keeps an edit history of each checkout, which knows who has written a file's changed lines. The
user gets an alert if a colleague holds one of her files. A "repository" is the real path of a common git dir.
"""

import os
from collections.abc import Collection, Iterable
from typing import NamedTuple

from synapse_git.history.lines.writers import PERSON
from synapse_git.history.storage.store import FileSet
from synapse_git.protocol.alerts import Alert, AlertCause
from synapse_git.repo import operations, refs
from synapse_hub.guard.claims.lockable_files.alerts import repository_of
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.lockable.claim_paths import claim_path
from synapse_hub.lockable.files_at_risk import FileAtRisk
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout


class _HistoryStamp(NamedTuple):
    """While this stays the same, so do the user's files in a checkout.

    A commit adds no entry to the history, and a reset may have moved HEAD back since. Only ``synced_at`` shows that.
    """

    newest_entry: int
    head: str
    synced_at: float


class _CachedFiles(NamedTuple):
    files: list[FileAtRisk]
    stamp: _HistoryStamp | None


class UsersFiles:
    """The user's files in all checkouts of this machine."""

    def __init__(self, checkouts: Checkouts, histories: Histories) -> None:
        self._checkouts = checkouts
        self._histories = histories
        self._cache_by_root: dict[str, _CachedFiles] = {}

    def of(self, repositories: Collection[str], shown: Iterable[Alert]) -> list[FileAtRisk]:
        """List the user's files. ``shown`` has the present alerts of these repositories."""
        watched = self._watched_checkouts(repositories)
        files = []
        # After a restart, a checkout is not watched at once. Until it is, its files keep their alerts.
        for alert in shown:
            if alert.root not in watched and alert.cause in (AlertCause.HELD, AlertCause.LOST):
                files += self._describe(alert.root, [alert.path])
        for checkout in watched.values():
            files += self._in_watched(checkout)
        return files

    def _watched_checkouts(self, repositories: Collection[str]) -> dict[str, WatchedCheckout]:
        """Return the checkouts whose history can be used, by root. Submodules count, too."""
        by_root: dict[str, WatchedCheckout] = {}
        for history in self._histories.running():
            if os.path.realpath(history.common_dir).startswith(tuple(repositories)):
                usable = [one for one in history.checkouts() if one.synced_at and one.recorder.tree.exists()]
                by_root |= {checkout.root: checkout for checkout in usable}
        return by_root

    def _in_watched(self, checkout: WatchedCheckout) -> list[FileAtRisk]:
        cached = self._cache_by_root.get(checkout.root, _CachedFiles(files=[], stamp=None))
        stamp = _stamp(checkout)
        if stamp == cached.stamp:
            return cached.files
        # What a pull writes looks like the user's changes, until a sync has found that Git wrote it.
        if _users_paths(checkout):
            if operations.has_fresh_lock(checkout.recorder.tree.git_dir):
                return cached.files
            checkout.sync()
            stamp = stamp._replace(synced_at=checkout.synced_at)
        files = self._describe(checkout.root, _users_paths(checkout))
        self._cache_by_root[checkout.root] = _CachedFiles(files, stamp)
        return files

    def _describe(self, root: str, paths: Collection[str]) -> list[FileAtRisk]:
        if not paths or not os.path.exists(f"{root}/.git"):
            return []
        here = self._checkouts.at(root)
        return [FileAtRisk(claim_path(here, path), repository_of(here), root, here.tree(), path) for path in paths]


def _stamp(checkout: WatchedCheckout) -> _HistoryStamp:
    recorder = checkout.recorder
    return _HistoryStamp(recorder.store.newest_entry_id(), refs.head(recorder.tree.git_dir), checkout.synced_at)


def _users_paths(checkout: WatchedCheckout) -> list[str]:
    states = checkout.recorder.store.files(checkout.recorder.id, FileSet.NOT_IGNORED)
    return sorted(path for path, state in states.items() if PERSON in state.ownership.owners)

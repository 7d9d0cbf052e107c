"""Give the package `lockable` what it needs from the guard: checkouts, the user's changed files, and the alerts."""

import os
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from synapse_git.agents import agent_names
from synapse_git.history.lines.writers import PERSON
from synapse_git.history.storage.store import FileSet
from synapse_git.protocol.alerts import Alert, AlertCause
from synapse_git.repo import operations, refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.claims.lockable_files.alerts import Alerts, repository_of
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.lockable.alerts import FileAtRisk
from synapse_hub.lockable.changes import claim_path
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout


@dataclass(eq=False)
class GuardSurroundings:
    """Implements `Surroundings`, which documents the methods."""

    _checkouts: Checkouts
    _presence: Presence
    _histories: Histories
    _alerts: Alerts
    # By root: the state of the edit history, and the user's changed files at that time.
    _users_files: dict[str, tuple[object, list[FileAtRisk]]] = field(default_factory=dict)

    def open_checkout(self, root: str) -> Checkout:
        return self._checkouts.at(root)

    def register(self, here: Checkout) -> None:
        self._presence.register(agent_names.person(), here, here.tree(create=True), here.namespace(create=True))

    def alerts(self, repositories: Collection[str]) -> list[Alert]:
        return self._alerts.of(repositories)

    def show(self, repositories: Collection[str], wanted: Sequence[Alert]) -> None:
        self._alerts.show(repositories, wanted)

    def tell(self, repository: str, text: str) -> None:
        self._alerts.tell(repository, text)

    def users_files(self, repositories: Collection[str]) -> list[FileAtRisk]:
        by_root: dict[str, list[FileAtRisk]] = {}
        for history in self._histories.running():
            if os.path.realpath(history.common_dir).startswith(tuple(repositories)):
                newest = history.store.newest_entry_id()
                readable = [one for one in history.checkouts() if one.synced_at and one.recorder.tree.exists()]
                by_root |= {watched.root: self._changed_by_user(watched, newest) for watched in readable}
        # A checkout that is not watched yet, as after a restart, keeps the files that have an alert.
        unwatched = []
        for alert in self._alerts.of(repositories):
            if alert.root not in by_root and alert.cause in (AlertCause.HELD, AlertCause.LOST):
                unwatched += self._files(alert.root, [alert.path])
        return [*unwatched, *[*files for files in by_root.values()]]

    def _changed_by_user(self, watched: WatchedCheckout, newest_entry: int) -> list[FileAtRisk]:
        """Return the files with uncommitted changes of the user. What a merge or a rebase has written is not hers."""
        git_dir = watched.recorder.tree.git_dir
        # A commit adds no entry to the history, and HEAD may be back at the same commit by now. Only a sync shows that.
        stamp = newest_entry, refs.head(git_dir)
        read_at, files = self._users_files.get(watched.root, (None, []))
        if read_at == (stamp, watched.synced_at):
            return files
        if _paths_of_user(watched):
            # The files that a slow pull has written look like her changes, until the history has recorded its end.
            if operations.has_fresh_lock(git_dir):
                return files
            watched.sync()
        read_at = stamp, watched.synced_at
        files = self._files(watched.root, _paths_of_user(watched))
        self._users_files[watched.root] = read_at, files
        return files

    def _files(self, root: str, paths: Collection[str]) -> list[FileAtRisk]:
        if not paths or not os.path.exists(f"{root}/.git"):
            return []
        here = self._checkouts.at(root)
        return [FileAtRisk(claim_path(here, path), repository_of(here), root, here.tree(), path) for path in paths]


def _paths_of_user(watched: WatchedCheckout) -> list[str]:
    states = watched.recorder.store.files(watched.recorder.id, FileSet.NOT_IGNORED)
    return sorted(path for path, state in states.items() if PERSON in state.ownership.owners)

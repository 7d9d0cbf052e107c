"""Connect the package `lockable` to the guard's checkouts, edit histories and alerts."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass

from synapse_git.agents import agent_names
from synapse_git.protocol.alerts import Alert
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.claims.lockable_files.alerts import Alerts
from synapse_hub.guard.claims.lockable_files.users_files import UsersFiles
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.lockable.files_at_risk import FileAtRisk


@dataclass(eq=False)
class GuardSurroundings:
    """Implements `Surroundings`, which documents the methods."""

    _checkouts: Checkouts
    _presence: Presence
    _users_files: UsersFiles
    _alerts: Alerts

    def open_checkout(self, root: str) -> Checkout:
        return self._checkouts.at(root)

    def register(self, here: Checkout) -> None:
        self._presence.register(agent_names.person(), here, here.tree(create=True), here.namespace(create=True))

    def users_files(self, repositories: Collection[str]) -> list[FileAtRisk]:
        return self._users_files.of(repositories, shown=self._alerts.of(repositories))

    def alerts(self, repositories: Collection[str]) -> list[Alert]:
        return self._alerts.of(repositories)

    def show(self, repositories: Collection[str], wanted: Sequence[Alert]) -> None:
        self._alerts.show(repositories, wanted)

    def tell(self, repository: str, text: str) -> None:
        self._alerts.tell(repository, text)

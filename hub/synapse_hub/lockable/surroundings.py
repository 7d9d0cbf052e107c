"""Define what this package needs from the rest of the hub. A repository is named by its common git dir."""

from collections.abc import Collection, Sequence
from typing import Protocol

from synapse_git.protocol.alerts import Alert
from synapse_git.repo.checkout import Checkout
from synapse_hub.lockable.files_at_risk import FileAtRisk


class Surroundings(Protocol):
    def open_checkout(self, root: str) -> Checkout:
        """Return the checkout at ``root``, with its settings. Raises: SynapseError."""

    def register(self, here: Checkout) -> None:
        """Make a checkout known to the hub, under its present project."""

    def users_files(self, repositories: Collection[str]) -> list[FileAtRisk]:
        """List the files in which the user has uncommitted changes, lockable or not."""

    def alerts(self, repositories: Collection[str]) -> list[Alert]:
        """List the alerts that are being shown."""

    def show(self, repositories: Collection[str], wanted: Sequence[Alert]) -> None:
        """Replace the alerts of these repositories, and notify the user of the new ones."""

    def tell(self, repository: str, text: str) -> None:
        """Show the user one urgent notification."""

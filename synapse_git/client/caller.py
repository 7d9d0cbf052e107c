"""The interface through which code below the command line sees the running command."""

from collections.abc import Mapping
from typing import Protocol

from synapse_git.client.hub_client import Answer
from synapse_git.repo.checkout import Checkout


class Caller(Protocol):
    """The running command's agent, checkout and connection to the hub (our background server).

    ``agent`` and ``hub`` are looked up at first use, which can raise. A command that uses neither works even if they
    cannot be found.
    """

    @property
    def env(self) -> Mapping[str, str]:
        """The environment that the command was started with."""

    @property
    def checkout(self) -> Checkout: ...

    @property
    def agent(self) -> str: ...

    @property
    def hub(self) -> Mapping[str, str]:
        """The environment variables that select the repository's hub. Pass them to `hub_client`."""

    def query(self, route: str, **filters: str) -> Answer: ...

    def command(self, route: str, body: Mapping[str, object], *, patience_s: float = 0.0) -> Answer: ...

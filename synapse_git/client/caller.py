"""The interface through which code below the command line sees the running command."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Protocol

from synapse_git.client.hub_client import Answer
from synapse_git.repo.checkout import Checkout


class Caller(Protocol):
    """The running command's agent, checkout and hub.

    ``agent`` and ``hub`` are resolved at first use and can raise, so a command that needs neither works without them.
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
        """The environment that leads to the hub."""

    def query(self, route: str, **filters: str) -> Answer: ...

    def command(self, route: str, body: Mapping[str, object], *, patience_s: float = 0.0) -> Answer: ...

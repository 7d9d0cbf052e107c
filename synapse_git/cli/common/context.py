"""Who a command acts as, in which checkout, and which hub it asks."""

from __future__ import annotations

import os
from collections.abc import Mapping
from contextlib import suppress
from functools import cached_property

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError, SynapseError
from synapse_git.cli.common import output
from synapse_git.client import hub_client
from synapse_git.client.hub_client import Answer
from synapse_git.repo import checkout, checkout_ids
from synapse_git.repo.checkout import Checkout


class Context:
    """One command line. ``env`` is the environment it was started with; the rest are the options every command takes.

    ``json``: answer with a document; ``agent_option``: ``--agent``; ``directory_option``: ``-C``; '' where not given.
    ``prompted_in``: the session at whose prompt the person has typed the command as a bare word, else ''.
    """

    def __init__(self, env: Mapping[str, str], prompted_in: str = "") -> None:
        self.env = env
        self.prompted_in = prompted_in
        self.json = False
        self.agent_option = ""
        self.directory_option = ""

    @cached_property
    def directory(self) -> str:
        """Where the command acts, absolute. Raises: CheckoutError, where there is no such directory."""
        given = self.directory_option
        try:
            found = os.path.join(os.getcwd(), given) if given else os.getcwd()
        except FileNotFoundError:
            if not os.path.isabs(given):
                raise CheckoutError("the current directory is gone. Change directory, or name one: -C DIR") from None
            found = given
        if not os.path.isdir(found):
            raise CheckoutError(f"-C {given}: there is no such directory")
        return found

    @cached_property
    def checkout(self) -> Checkout:
        """The checkout around `directory`. Raises: CheckoutError, where there is none."""
        return checkout.find(self.directory, self.env)

    @cached_property
    def checkout_if_any(self) -> Checkout | None:
        """The same, None outside of any. Raises: CheckoutError, where ``-C`` names no directory."""
        if self.directory_option:
            _ = self.directory
        with suppress(CheckoutError):
            return self.checkout
        return None

    @cached_property
    def agent(self) -> str:
        """The name that the command acts under. Raises: UsageError, CheckoutError, as `agent_names.who` does."""
        if self.prompted_in:
            return agent_names.person(self.env)
        here, env = self.checkout_if_any, self.env
        with suppress(SynapseError):
            env = self._led
        name = agent_names.who(self.agent_option or None, env, here.outer.git_dir if here else "")
        hub_client.Asker.agent = name
        return name

    def check_caller(self) -> None:
        """Refuse to guess which of several subagents has typed the command. Raises: Refused, HubUnreachable."""
        if self.agent_option:
            return
        callers = agent_names.possible_callers(self.hub)
        if len(callers) < 2:
            return
        self.command("/v2/tell_names", {"agents": sorted(callers)})
        raise output.refused(
            "",
            "several agents of this session run this command at once, so it is not clear who you are",
            "Nothing was changed. Repeat it with --agent NAME. A note after this call, or your next, has your name",
        )

    @cached_property
    def hub(self) -> Mapping[str, str]:
        """The environment that leads to the hub which grants claims here. Raises: HubUnreachable, where none can be."""
        with suppress(CheckoutError):
            _ = self.agent  # so that the hub can say whether messages wait
        return self._led

    @cached_property
    def _led(self) -> Mapping[str, str]:
        here = self.checkout_if_any
        return checkout_ids.env_for_hub(self.env, here.outer.common_dir) if here else self.env

    def query(self, route: str, **filters: str) -> Answer:
        """``GET route``. Raises: Refused, HubUnreachable."""
        return hub_client.query(self.hub, route, **filters)

    def command(self, route: str, body: Mapping[str, object], *, patience_s: float = 0.0) -> Answer:
        """``POST route``. Raises: Refused, HubUnreachable."""
        return hub_client.command(self.hub, route, body, patience_s=patience_s)

    def answer(self, document: object, text: str) -> None:
        """Print ``document`` with ``--json``, else ``text``."""
        if self.json:
            output.structure(document)
        else:
            output.result(text)

    def next_command(self, words: str) -> str:
        """What to type next to run ``words`` under the same name."""
        agent = f" --agent {texts.shell(self.agent_option)}" if self.agent_option else ""
        return f"synapse-git {words}{agent}"

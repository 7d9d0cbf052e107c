"""One run of an agent's hook, with everything that is looked up only once for it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup, Located
from synapse_hub.guard.sessions.authors import Author


class HookRun(NamedTuple):
    """``home``: the guarded checkout around the agent's directory, if there is one.

    ``attended``: a person is known to see the agent's prompts. ``hookless``: Git runs no hooks in the agent's shell.
    ``leaves_commands``: see `Dialect`. ``unattended``: it is known that nobody sees its prompts.
    ``takes_word``: the person can say yes with the prompt ``allow``.
    ``shell``: the agent's ``$SHELL``, '' if it is not set.
    """

    author: Author
    event: AgentEvent
    home: Checkout | None
    checkouts: CheckoutLookup
    attended: bool = False
    hookless: bool = False
    leaves_commands: bool = False
    unattended: bool = False
    takes_word: bool = False
    shell: str = ""

    @property
    def agent(self) -> str:
        return self.author.name

    def in_other_repositories(self, directories: Iterable[str]) -> list[Located]:
        """The guarded checkouts around ``directories``, without those of the home's repository."""
        own = self.home.outer.common_dir if self.home else ""
        located = self.checkouts.locate([f"{directory}/." for directory in directories])
        return [place for place in located if place.here.outer.common_dir != own]

    def home_and(self, located: Iterable[Located]) -> list[Checkout]:
        """These checkouts, each once, after the home."""
        return [*dict.fromkeys([*filter(None, [self.home]), *(here for here, _ in located)])]

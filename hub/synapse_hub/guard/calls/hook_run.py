"""The context of one run of an agent's hook: its event, and what is looked up once and then passed around."""

from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.dialects.agent_event import AgentEvent
from synapse_hub.guard.line_authors.checkouts import CheckoutLookup, Located
from synapse_hub.guard.sessions.authors import Author


class HookRun(NamedTuple):
    """One run of an agent's hook.

    Attributes:
        home: the guarded checkout that contains the agent's directory, if there is one.
        attended: a user is known to see the agent's prompts.
        hookless: Git runs no hooks in the agent's shell.
        leaves_commands: the agent may go on while a command still runs, and no hook says so.
        unattended: it is known that nobody sees the agent's prompts.
        takes_word: the user can approve a call by typing the prompt ``allow``.
        shell: the agent's ``$SHELL``, or '' if that is not set.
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
        """Return the guarded checkouts that contain ``directories``, except those of the repository of ``home``."""
        own = self.home.outer.common_dir if self.home else ""
        located = self.checkouts.locate([f"{directory}/." for directory in directories])
        return [place for place in located if place.here.outer.common_dir != own]

    def home_and(self, located: Iterable[Located]) -> list[Checkout]:
        """Return ``home``, if there is one, followed by these checkouts, without duplicates."""
        return [*dict.fromkeys([*filter(None, [self.home]), *(here for here, _ in located)])]

"""Choose how a text refers to the user: as "you", or as "the user" if a coding agent reads the text."""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.base.errors import CheckoutError
from synapse_git.client.caller import Caller


class Reader(NamedTuple):
    """Whoever reads a text: the user or a coding agent.

    ``person`` is the name under which the user holds claims, such as ``ana@laptop``.
    """

    person: str = ""
    is_agent: bool = False

    @classmethod
    def of(cls, caller: Caller) -> Reader:
        try:
            return cls(agent_names.person(caller.hub), agent_names.is_session(caller.agent))
        except CheckoutError:  # the checkout's ids are damaged
            return cls(agent_names.person(caller.env))

    def is_person(self, name: str) -> bool:
        """Return true if ``name`` stands for the user."""
        return name in (self.person, "you", "")

    def name(self, name: str) -> str:
        """Return the name of an agent or the user as this reader should see it."""
        if self.is_person(name):
            return "the user" if self.is_agent else "you"
        if self.is_agent and name.endswith(" or you"):
            name = f"{name.removesuffix('you')}the user"
        return texts.safe(name)

    def whose(self, name: str) -> str:
        """Return the possessive form of a name, such as ``your`` or ``claude-1's``."""
        return "your" if self.name(name) == "you" else f"{self.name(name)}'s"

    def work_of(self, names: Sequence[str]) -> str:
        """Return a phrase such as ``your work`` or ``work of claude-1 and you``."""
        shown = [self.name(name) for name in sorted(names, key=self.is_person)]
        return "your work" if shown == ["you"] else f"work of {' and '.join(shown)}"

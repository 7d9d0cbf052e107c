"""Who made a change, and how sure that is."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Literal, NamedTuple

import msgspec

from synapse_git.agents import agent_names


class Writer(msgspec.Struct, frozen=True, order=True, omit_defaults=True):
    """``agents``: empty for the person; several if the evidence fits their calls equally.

    ``how``: ``sure``; ``probably`` for a file that a command did not name; ``background`` for a background job; ``git``
    for the untouched result of a merge, pick or rebase that these agents began.

    ``seen``: while the call is open, the time of the change. The call may still turn out not to have run by then.

    ``inherited``: not empty if the agent has taken the change over, by `adopt` or by a reset of an ended session's
    commit. For a reset it is that session's id. The agent may commit, stash and move such a
    change and discard it by name, but needs the person's yes to discard it wholesale.

    ``adopted_from``: the agents who probably wrote it, if it was adopted from those. For a discard it is still theirs.

    ``subagent``: the finished subagent that wrote it. The change is its session's now.
    """

    agents: tuple[str, ...] = ()
    how: Literal["sure", "probably", "background", "git"] = "sure"
    seen: float = 0.0
    inherited: str = ""
    adopted_from: tuple[str, ...] = ()
    subagent: str = ""

    @property
    def name(self) -> str:
        """As shown to the person."""
        return " or ".join(self.agents) or YOU

    @property
    def is_guess(self) -> bool:
        return self.how in ("probably", "background")

    @property
    def is_uncertain(self) -> bool:
        """Was it one of several sessions?"""
        return len(self.agents) > 1 and len(sessions_of(self.agents)) > 1

    def may_be(self, agent: str) -> bool:
        """Can this be ``agent``, its session or its subagent? An empty name stands for the person."""
        if not agent:
            return not self.agents
        return any(agent_names.related(agent, one) for one in self.agents)

    def is_by_a_sibling_of(self, agent: str) -> bool:
        """Is ``agent`` a subagent, and this the change of another one, which has finished?"""
        return bool(self.subagent) and agent_names.SUBAGENT in agent and agent != self.subagent

    def overlaps(self, other: Writer) -> bool:
        """Can both be the same writer?"""
        return any(map(self.may_be, other.agents or ("",)))


Writers = frozenset[Writer]
Chosen = Callable[[Writer], bool]

YOU = "you"
PERSON = Writer()
NOBODY: Writers = frozenset()


def names(writers: Iterable[Writer]) -> list[str]:
    """Each agent among ``writers`` once, sorted, with '' for the person."""
    return sorted({agent for writer in writers for agent in writer.agents or ("",)})


def sessions_of(agents: Iterable[str]) -> list[str]:
    """Each name once, a subagent under its session's, with ``claude-2`` before ``claude-10``."""
    sessions = {name.partition(agent_names.SUBAGENT)[0] if agent_names.is_session(name) else name for name in agents}
    return sorted(sessions, key=lambda name: (len(name), name))


class Share(NamedTuple):
    """One writer's part of a change. ``texts``: the file's lines after it and all earlier shares."""

    cause: Cause
    texts: Sequence[bytes]


class Cause(NamedTuple):
    """Who changed a file. ``exact``: by an edit tool's exact replacement; ``generates``: by a run of tests.

    ``restores``: the hub put a lost version back, which is no loss in its turn.
    ``quoted``: the writer's call spells the new lines out. ``unnamed``: it does not name the file.
    ``divide``: set where the changed lines can tell more. From the old and the new lines, it gives each writer's share.
    """

    writer: Writer = PERSON
    call: str = ""
    reason: str = ""
    exact: bool = False
    generates: bool = False
    restores: bool = False
    quoted: bool = False
    unnamed: bool = False
    divide: Callable[[Sequence[bytes], Sequence[bytes]], list[Share]] | None = None

"""Each agent's task and state, as the views show them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from synapse_git.agents import agent_names, agent_tasks


class AgentState(NamedTuple):
    """``state`` is '' for a person, and for an agent whose hooks have told of no turn.

    ``task``: as it is shown. ``first_prompt``: the start of it. ``question``: what its program waits with.
    ``is_hidden``: it is idle and has never called a tool, like the chats in which editors make up titles.
    """

    task: str = ""
    state: Literal["working", "idle", "ended", ""] = ""
    first_prompt: str = ""
    question: agent_tasks.Question | None = None
    is_hidden: bool = False


@dataclass(frozen=True)
class AgentStates:
    """A snapshot, by the names of sessions."""

    known: Mapping[str, AgentState] = field(default_factory=dict)

    def of(self, name: str) -> AgentState:
        """A subagent has its session's."""
        return self.known.get(name.partition(agent_names.SUBAGENT)[0], AgentState())


def read(env: Mapping[str, str]) -> AgentStates:
    """Raises: HubUnreachable, if the sessions are stored in a newer format."""
    known = {}
    for session in agent_names.sessions(env):
        found = agent_tasks.of(env, session.name)
        if session.is_over():
            known[session.name] = AgentState(found.shown, "ended", found.task) if found else AgentState(state="ended")
        elif found:
            is_hidden = found.only_talked and not found.working and not found.failed
            known[session.name] = AgentState(
                found.shown, "working" if found.working else "idle", found.task, found.question, is_hidden
            )
    return AgentStates(known)

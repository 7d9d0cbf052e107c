"""Each agent's task and state, as the views show them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Literal, NamedTuple

from synapse_git.agents import agent_names, agent_tasks
from synapse_git.agents.known_actors import KnownActors, WorkState


class AgentState(NamedTuple):
    """``state`` is '' for a person, and for an agent whose hooks have told of no turn.

    ``task``: as it is shown. ``first_prompt``: the start of it. ``question``: what its program waits with.
    ``is_hidden``: it is idle and has never called a tool, like the chats in which editors make up titles.
    ``activity``: what advice must go by. An agent that waits has the ``state`` idle, and views add its waits.
    """

    task: str = ""
    state: Literal["working", "idle", "ended", ""] = ""
    first_prompt: str = ""
    question: agent_tasks.OpenQuestion | None = None
    is_hidden: bool = False
    activity: WorkState | None = None

    @property
    def is_idle_or_ended(self) -> bool:
        """Would a wait for this agent be in vain?"""
        return self.state == "ended" or self.activity is WorkState.IDLE


@dataclass(frozen=True)
class AgentStates:
    """A snapshot, by the names of sessions."""

    known: Mapping[str, AgentState] = field(default_factory=dict)

    def of(self, name: str) -> AgentState:
        """A subagent has its session's."""
        return self.known.get(agent_names.session_of(name), AgentState())


def read(env: Mapping[str, str], actors: KnownActors | None = None) -> AgentStates:
    """Take a snapshot. Without the hub's ``actors``, waits and subagents are unknown.

    Raises: HubUnreachable, if the sessions are stored in a newer format.
    """
    actors = actors or KnownActors(env)
    known = {}
    for session in agent_names.sessions(env):
        found = agent_tasks.of(env, session.name)
        if session.is_over():
            known[session.name] = AgentState(found.shown, "ended", found.task) if found else AgentState(state="ended")
        elif found:
            activity = actors.activity(session.name)
            known[session.name] = AgentState(
                found.shown,
                "working" if actors.is_at_work(session.name) else "idle",
                found.task,
                found.question,
                is_hidden=found.only_talked and activity is WorkState.IDLE and not found.failed,
                activity=activity,
            )
    return AgentStates(known)

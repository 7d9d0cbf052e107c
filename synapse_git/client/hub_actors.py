"""Ask the hub what the agents are doing. It alone knows their waits and their subagents."""

from __future__ import annotations

from contextlib import suppress
from functools import cached_property
from typing import Any

from synapse_git.agents import agent_names
from synapse_git.agents.known_actors import KnownActors, WorkState
from synapse_git.agents.wait_graph import WaitEdge, WaitGraph
from synapse_git.base.errors import SynapseError
from synapse_git.client import hub_client


class HubActors(KnownActors):
    """The `KnownActors` of a command. It asks a running hub once, and without an answer uses the stored turns."""

    def activity(self, name: str) -> WorkState:
        """Tell what an agent that has not ended is doing, as the guard sees it."""
        stored = super().activity(name)
        if stored is WorkState.WORKING:  # no wait changes that
            return stored
        reported = self._answer["activities"].get(name)
        return WorkState(reported) if reported else stored

    def subagents_of(self, session: str) -> list[str]:
        """Name the subagents of a session that have not finished."""
        return [name for name in self._answer["activities"] if agent_names.acts_for(session, name)]

    def is_woken(self, name: str) -> bool:
        """Would the end of a printed wait wake this agent? Of one with a prompt queue, only the hub knows that."""
        return name in self._answer.get("woken", ())

    def waits(self) -> WaitGraph:
        """Tell who waits for whom."""
        listed = self._answer["waits"]
        return WaitGraph([WaitEdge(wait["agent"], wait["holder"], wait.get("for_commit", False)) for wait in listed])

    @cached_property
    def _answer(self) -> dict[str, Any]:
        with suppress(SynapseError):  # a hub of an earlier release lacks the route
            if answer := hub_client.ask_running(self._env, "/v2/activities"):
                return answer.document
        return {"activities": {}, "waits": []}

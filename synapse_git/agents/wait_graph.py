"""Who waits for whom, for files and for commits. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names


class WaitEdge(NamedTuple):
    """``agent`` waits for ``holder``. ``for_commit``: a commit waits, and not an edit or a claim."""

    agent: str
    holder: str
    for_commit: bool = False


class WaitGraph(NamedTuple):
    """The waits at one moment. A session counts as waiting if one of its subagents does."""

    edges: Sequence[WaitEdge] = ()

    def leads_to(self, waiter: str, holder: str) -> bool:
        """Does ``waiter`` wait for ``holder``, directly or through other agents that wait?"""
        return any(agent_names.related(edge.holder, holder) for edge in self._reachable([waiter]))

    def needs_commit_of(self, waiters: Iterable[str], agent: str) -> bool:
        """Can one of ``waiters`` go on only after ``agent`` has committed?"""
        return any(edge.for_commit and agent_names.related(edge.holder, agent) for edge in self._reachable(waiters))

    def _reachable(self, waiters: Iterable[str]) -> list[WaitEdge]:
        names, edges = list(waiters), []
        for name in names:
            for edge in self.edges:
                if agent_names.related(edge.agent, name):
                    edges.append(edge)
                    if edge.holder not in names:
                        names.append(edge.holder)
        return edges

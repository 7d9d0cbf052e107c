"""Work out which agents wait for which others, whether for a file or for a commit.

This module does no I/O.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from synapse_git.agents import agent_names


class WaitEdge(NamedTuple):
    """One wait: ``agent`` is blocked by ``holder``.

    ``for_commit`` is true if the blocked action is a commit, and false if it is an edit or a claim on a file.
    """

    agent: str
    holder: str
    for_commit: bool = False


class WaitGraph(NamedTuple):
    """All the waits at one moment. A session counts as waiting if one of its subagents is waiting."""

    edges: Sequence[WaitEdge] = ()

    def leads_to(self, waiter: str, holder: str) -> bool:
        """Return true if ``waiter`` waits for ``holder``, directly or through a chain of waiting agents."""
        return any(agent_names.related(edge.holder, holder) for edge in self._reachable([waiter]))

    def needs_commit_of(self, waiters: Iterable[str], agent: str) -> bool:
        """Return true if one of ``waiters`` can continue only after ``agent`` has committed."""
        return any(edge.for_commit and agent_names.related(edge.holder, agent) for edge in self._reachable(waiters))

    def _reachable(self, waiters: Iterable[str]) -> list[WaitEdge]:
        """Return the waits of ``waiters``, then the waits of the agents that they wait for, and so on."""
        names, edges = list(waiters), []
        for name in names:
            for edge in self.edges:
                # Two names are `related` if they are the same, or if one is a subagent of the other.
                if agent_names.related(edge.agent, name):
                    edges.append(edge)
                    if edge.holder not in names:
                        names.append(edge.holder)
        return edges

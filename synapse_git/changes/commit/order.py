"""Find the agents whose work a commit needs, and those of them who can commit before it.

Nothing records who has built on whom. Commits of groups of agents are planned instead, so every kind of dependency
counts.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from synapse_git.changes.commit import doubtful_changes
from synapse_git.changes.commit.planning import CommitSpec, Plan
from synapse_git.changes.uncommitted.checkout_work import Work, written_by
from synapse_git.history.lines.writers import NOBODY, PERSON, Writers, sessions_of

# Among more agents, the number of groups is too large, and only single agents are tried.
_MAX_COMBINED = 4


class Order(NamedTuple):
    """``needed``: the fewest other agents with whose work the commit is possible.

    ``first``: those of them who can commit without it. Empty if they have built on its work too, which is a circle.
    """

    needed: list[str]
    first: list[str]


class Trials:
    """Plans the commits around one request, each once. Make a new one when the work has changed.

    ``known``: the plan of ``request``, if the caller has it.
    Methods may raise `CheckoutError`.
    """

    def __init__(self, work: Work, request: CommitSpec, known: Plan | None = None) -> None:
        self._work = work
        self._request = request
        self._plans: dict[frozenset[str], Plan] = {frozenset(request.writers): known} if known else {}

    def order(self) -> Order | None:
        """None if the commit also needs changes that are no agent's."""
        needed = self.needed()
        if needed is None:
            return None
        for group in _groups(needed[::-1]):  # whoever was found last has probably written first
            plan = self.plan(group)
            if plan.parts and not plan.ties:
                return Order(needed, sessions_of(group))
        return Order(needed, [])

    def needed(self) -> list[str] | None:
        """Find only `Order.needed`. Empty if the commit is possible as it is."""
        own, others = list(self._request.writers), list[str]()
        is_exact = True
        while (plan := self.plan([*own, *others])).ties:
            tied_to = _agents(plan.others | self._corrected_agents(plan))
            more = [name for name in tied_to if name not in own and name not in others]
            if not more:
                return None
            others += more
            is_exact &= len(more) == 1
        # A dependency names all who have changed its place. If those are several, some may be later writers.
        for group in () if is_exact else _groups(others):
            if not self.plan([*own, *group]).ties:
                return group
        return others

    def plan(self, writers: Sequence[str]) -> Plan:
        """Plan the request if these are its writers, and else a commit of all their work."""
        key = frozenset(writers)
        if key not in self._plans:
            request = self._request if key == set(self._request.writers) else CommitSpec(writers)
            self._plans[key] = doubtful_changes.plan(self._as_seen_by(writers), request)
        return self._plans[key]

    def _corrected_agents(self, plan: Plan) -> Writers:
        """A dependency on the person may be on a correction, which goes in with the corrected agent's commit."""
        if not self._work.corrected_agents or PERSON not in plan.others:
            return NOBODY
        return NOBODY.union(*(line.corrects for cut in plan.cuts for line in cut.lines))

    def _as_seen_by(self, writers: Sequence[str]) -> Work:
        """Each agent's commit takes the person's corrections of its lines. A trial must leave no trace of that."""
        work = copy.copy(self._work)
        work.taken_doubts, work.corrected_paths = {}, set()
        if work.corrected_agents:
            work.take_corrections(written_by(*writers))
        return work


def _agents(writers: Writers) -> list[str]:
    """The sessions among ``writers``. An uncertain line needs all who may have written it."""
    return sessions_of(agent for writer in writers if writer.how != "git" for agent in writer.agents)


def _groups(agents: Sequence[str]) -> Iterator[list[str]]:
    """The groups to try, from single agents to all of them."""
    largest_part = len(agents) - 1 if len(agents) <= _MAX_COMBINED else 1
    for size in range(1, largest_part + 1):
        yield from map(list, combinations(agents, size))
    if agents:
        yield list(agents)

"""Find the other agents whose changes a commit depends on, and which of them can commit first.

Nothing records who has built on whose changes. So `Trials` plans commits for various groups of agents, and checks which
plans have no unmet dependencies (`Plan.ties`). This covers every kind of dependency.
"""

import copy
from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from synapse_git.changes.commit import doubtful_changes
from synapse_git.changes.commit.planning import CommitSpec, Plan
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, written_by
from synapse_git.history.lines.writers import NOBODY, PERSON, Writers, sessions_of

# Try every subset of up to this many agents. With more, try only each agent alone and all of them together.
_MAX_COMBINED = 4


class Order(NamedTuple):
    """The agents that a commit has to wait for.

    Attributes:
        needed: the smallest group of other agents whose changes make the commit possible.
        first: the agents in ``needed`` who can commit before it. Empty if the dependency is circular, because they have
            built on this commit's changes too.
    """

    needed: list[str]
    first: list[str]


class Trials:
    """A cache of trial plans for one commit request. Make a new instance when the uncommitted changes are different.

    ``known`` is the plan of ``request``, if the caller already has it. Methods may raise `CheckoutError`.
    """

    def __init__(self, work: CheckoutChanges, request: CommitSpec, known: Plan | None = None) -> None:
        self._work = work
        self._request = request
        self._plans: dict[frozenset[str], Plan] = {frozenset(request.writers): known} if known else {}

    def order(self) -> Order | None:
        """Return the agents to wait for, or None if the commit also needs changes that no agent has made."""
        needed = self.needed()
        if needed is None:
            return None
        # The agent that was found last has probably written first, so start with that agent.
        for group in _groups(needed[::-1]):
            plan = self.plan(group)
            if plan.parts and not plan.ties:
                return Order(needed, sessions_of(group))
        return Order(needed, [])

    def needed(self) -> list[str] | None:
        """Return only `Order.needed`, or None as `order` does. The list is empty if the commit is already possible."""
        own, others = list(self._request.writers), list[str]()
        is_exact = True
        while (plan := self.plan([*own, *others])).ties:
            # `plan.others` has the writers of the left-out changes that this plan depends on.
            required_agents = _agents(plan.others | self._corrected_agents(plan))
            new_agents = [name for name in required_agents if name not in own and name not in others]
            if not new_agents:
                return None
            others += new_agents
            is_exact &= len(new_agents) == 1
        # A dependency names everybody who has changed the lines in question. If that is several agents, some may have
        # written later and are not needed. So look for a smaller group.
        for group in () if is_exact else _groups(others):
            if not self.plan([*own, *group]).ties:
                return group
        return others

    def plan(self, writers: Sequence[str]) -> Plan:
        """Return the plan of a commit by ``writers``.

        If they are the request's own writers, plan the request itself. Otherwise plan a commit of all their changes.
        """
        key = frozenset(writers)
        if key not in self._plans:
            request = self._request if key == set(self._request.writers) else CommitSpec(writers)
            self._plans[key] = doubtful_changes.plan(self._as_seen_by(writers), request)
        return self._plans[key]

    def _corrected_agents(self, plan: Plan) -> Writers:
        """Return the agents whose lines the user has corrected, if ``plan`` depends on a change by the user.

        That change may be a correction, and a correction is committed together with the corrected agent's changes.
        """
        # `corrected_agents` is None unless the commit includes the user's corrections. `PERSON` is the user.
        if not self._work.corrected_agents or PERSON not in plan.others:
            return NOBODY
        return NOBODY.union(*(line.corrects for cut in plan.cuts for line in cut.lines))

    def _as_seen_by(self, writers: Sequence[str]) -> CheckoutChanges:
        """Return a copy of the `CheckoutChanges` for a trial commit by ``writers``.

        An agent's commit includes the user's corrections of that agent's lines. Planning records those in the
        `CheckoutChanges`, and a trial must not change the original.
        """
        work = copy.copy(self._work)
        work.taken_doubts, work.corrected_paths = {}, set()
        if work.corrected_agents:
            work.take_corrections(written_by(*writers))
        return work


def _agents(writers: Writers) -> list[str]:
    """Return the names of the agent sessions among ``writers``. For an uncertain writer, include every candidate."""
    return sessions_of(*writer.agents for writer in writers if writer.how != "git")


def _groups(agents: Sequence[str]) -> Iterator[list[str]]:
    """Yield the groups to try, from single agents up to all agents together."""
    largest_part = len(agents) - 1 if len(agents) <= _MAX_COMBINED else 1
    for size in range(1, largest_part + 1):
        yield from map(list, combinations(agents, size))
    if agents:
        yield list(agents)

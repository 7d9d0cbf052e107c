"""Ask a team's owner, the hub that grants its claims, whether a change is allowed.

This hub has a cache of the owner's claims, which the owner updates through a stream (the "feed"). A "hold" is an edit's
claim that exists only on this machine. A holder is "outranked" if its claims do not count against the caller. For
example, a user outranks their own agents.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from synapse_git.base import texts, unchecked_changes
from synapse_hub.core import path_index
from synapse_hub.core.refusals import Decided
from synapse_hub.core.state import State, with_claims
from synapse_hub.core.verdict import Query, Verdict
from synapse_hub.peers.owner_answers import OwnerAllowed, OwnerAnswer
from synapse_hub.service.callers import Caller
from synapse_hub.service.services import Services


def allowing_verdict() -> Decided:
    """Return a verdict that allows a change, and has no remarks."""
    return Decided([], {"verdict": "allow", "conflicts": [], "unclaimed": [], "unclaimed_total": 0})


class RemoteVerdict:
    """Asks the hub ``owner``, on behalf of ``caller``, about the paths that no cached claim permits."""

    def __init__(self, services: Services, question: Query, owner: str, caller: Caller) -> None:
        self._services = services
        self._owner = owner
        self._question = question
        self._caller = caller
        self._cache = services.leases.of(owner)

    def contested(self, paths: Iterable[str]) -> list[str]:
        """Return the ``paths`` that another machine may hold, according to the feed."""
        namespace, worktree, now = self._question.namespace, self._question.worktree, self._services.hub.now()
        return [path for path in paths if self._cache.others_may_hold(namespace, worktree, path, now)]

    async def ask(
        self, verdict: Verdict, paths: Sequence[str], *, locks: bool = False, holds: bool = False, query: bool = False
    ) -> OwnerAnswer:
        """Ask the owner for its verdict on ``paths``.

        Args:
            verdict: this machine's own verdict.
            locks: the owner should also claim the unclaimed paths for the agent.
            holds: this hub will claim the unclaimed paths locally.
            query: only ask, and record nothing.
        """
        services = self._services
        # The default answer, for when cached leases or local claims cover all paths.
        allowed = OwnerAllowed(allowing_verdict())
        if paths:
            # Let the releases that are being sent arrive first.
            await services.claims.confirmed()
        requests = self._requests(verdict, paths, locks=locks, holds=holds)
        # The owner will not see this change, so tell it that the agent is still active.
        if not requests and not query:
            self._extend_leases()
        for (agent, is_covered), group_paths in requests.items():
            question = replace(self._question, agent=agent)
            # `unclaimed` is the verdict for a free path that the agent has not claimed.
            if is_covered:
                question = replace(question, unclaimed="allow")
            # The team's claims count in all checkouts, which the worktree '' stands for.
            if locks and services.team.exclusion(question.namespace) == "repository":
                question = replace(question, worktree="")
            flags = {
                "synapse-claim": locks,
                "synapse-query": query or agent != self._question.agent,
                "synapse-overriding": self._caller.overrides,
                "synapse-only-warns": self._caller.only_warns,
            }
            headers = {name: "1" for name, wanted in flags.items() if wanted}
            answer = await services.forwarder.verdict(
                self._owner, question, group_paths, self._caller.principal, headers
            )
            if not isinstance(answer, OwnerAllowed):
                return answer
            if not is_covered:
                allowed = answer
        return allowed

    def refusal_as_last_heard(self, paths: Sequence[str]) -> Decided | None:
        """Return a refusal if another machine's claim was in the way when this hub last heard from the owner.

        This is for when the owner does not answer. Those claims may refuse a change, but never allow one.

        Spec: INV-MH-5
        """
        contested = self.contested(paths)
        question, now = self._question, self._services.hub.now()
        nearby = self._cache.others_near(question.namespace, question.worktree, contested, now)
        # This machine's fetch may prove that a claim's work is merged, which the owner would end it for.
        unmerged = [claim for claim in nearby if not self._services.merges.is_proved(claim)]
        verdict = Verdict(with_claims(State(), unmerged), question, now)
        verdict.judge(contested)
        if not verdict.refused:
            return None
        age = texts.span(max(now - self._cache.heard_at.lease, 0.0))
        caveat = f"The team's owner {self._owner} did not answer, so this is as last heard {age} ago."
        return Decided([], verdict.document() | {"fix": f"{caveat} {unchecked_changes.SEE_STATUS}", "owner_away": True})

    def _requests(
        self, verdict: Verdict, paths: Sequence[str], *, locks: bool, holds: bool
    ) -> dict[tuple[str, bool], list[str]]:
        """Group the paths into requests, keyed by (the agent to ask as, whether a claim here covers the path).

        The owner does not know that a user outranks their agents. So for a path that an outranked agent holds, ask in
        that agent's name. The owner does not know this machine's holds either. Their paths count as covered, so that
        the owner does not report them as unclaimed.
        """
        question, now = self._question, self._services.moment()
        where = question.namespace, question.worktree
        local_claims = self._services.hub.state.tree(("", question.worktree))
        holders = self._outranked_holders(verdict, now.lease)
        requests = defaultdict[tuple[str, bool], list[str]](list)
        for path in paths:
            agent = holders.get(path, question.agent)
            if not self._cache.covers(agent, *where, path, now):
                needs_claim = question.unclaimed != "allow" and not locks
                # The first result of `find` is the claims on the path and on the directories above it.
                is_held_here = needs_claim and (holds or bool(path_index.find(local_claims, path)[0]))
                requests[agent, is_held_here or path in holders].append(path)
        return requests

    def _outranked_holders(self, verdict: Verdict, now: float) -> dict[str, str]:
        """Map each path that an outranked agent holds at the owner to that agent."""
        holders = {}
        for holder, held in verdict.outranked.items():
            recorded = self._held_before_restart(holder, held)
            for path in held:
                cached = self._cache.covering(self._question.namespace, self._question.worktree, path, now)
                # `knows` is false for a claim from before this hub's restart, which may have ended since.
                if path in recorded or any(claim.holder == holder and self._cache.knows(claim.key) for claim in cached):
                    holders[path] = holder
        return holders

    def _held_before_restart(self, holder: str, paths: list[str]) -> set[str]:
        """Return the ``paths`` that ``holder`` had claimed at the owner before this hub restarted.

        The cache does not confirm those claims until the feed arrives.
        """
        question, held = self._question, set[str]()
        if question.unclaimed != "allow":
            return held  # an old claim may have ended, so it cannot satisfy a policy that demands a claim
        for claim in self._services.claims.unconfirmed(self._owner):
            counts_here = claim.namespace == question.namespace and claim.worktree in ("", question.worktree)
            if claim.holder == holder and counts_here:
                held.update(claim.covered(paths))
        return held

    def _extend_leases(self) -> None:
        agent, now = self._question.agent, self._services.hub.now()
        if any(claim.holder == agent and claim.wants_extension(now) for claim in self._cache.own(now)):
            self._services.forwarder.keep_alive(agent)

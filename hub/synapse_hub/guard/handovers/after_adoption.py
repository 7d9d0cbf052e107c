"""Update the claims on files after their uncommitted lines have been reassigned, as by ``synapse-git adopt``.

An agent automatically claims each file that it edits. When its lines go to somebody else, that claim should move too.
"""

import time
from collections.abc import Sequence

from synapse_git.agents import agent_tasks
from synapse_git.changes.uncommitted.adoption import AdoptRequest
from synapse_git.history import sharing
from synapse_git.history.sharing import Shared
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.checking.checks import ClaimChecks
from synapse_hub.guard.claims.checking.presence import Presence
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.sessions.notice_kinds import Adopted, Remark
from synapse_hub.guard.sessions.registry import Sessions


class AfterAdoption:
    def __init__(self, sessions: Sessions, claims: ClaimChecks, claim_ends: ClaimEnds, presence: Presence) -> None:
        self._presence = presence
        self._sessions = sessions
        self._claims = claims
        self._claim_ends = claim_ends

    def follow(self, here: Checkout, request: AdoptRequest, paths: Sequence[str]) -> None:
        """Move the claims on ``paths``, the files in which lines were adopted. Raises: SynapseError.

        If the user gave the lines to a running agent, notify that agent.
        """
        receiver = request.receiver
        self.move_claims(here, receiver, paths)
        # An empty actor stands for the user.
        if not request.actor and self._is_live_with_hooks(receiver):
            self._sessions.notices.post(receiver, Adopted(here.root, receiver, tuple(paths)))
            self._reverse_takeover(receiver, request.writer)

    def _reverse_takeover(self, receiver: str, giver: str) -> None:
        """Cancel a takeover if the user has given the lines back to the agent whose task was taken over.

        That agent, ``receiver``, then no longer gets the order to stop.
        """
        env = self._sessions.env
        task = agent_tasks.of(env, receiver)
        if task and task.taken_by == giver:
            order = Remark(f"synapse-git: {agent_tasks.taken_over(env, receiver, giver)}")
            self._sessions.notices.withdraw(receiver, [order])
            agent_tasks.put(env, receiver, task._replace(taken_by=""))

    def move_claims(self, here: Checkout, receiver: str, paths: Sequence[str]) -> None:
        """Claim for ``receiver`` the files in which it got lines, unless others still need them.

        Raises: SynapseError.
        """
        self._claim_ends.end_without_lines(here, paths, time.time())
        if not self._is_live_with_hooks(receiver):
            return
        rules, lines = sharing.read(here), self._claims.lines
        with lines.claiming(here):
            # Leave out the files that the sharing rules exempt from claims by edits.
            claimable = [path for path in paths if rules.of(here, path) is not Shared.FILE]
            unclaimed = [here.spell(path) for path in claimable if not lines.claims_on(here, path)]
            # Claim the files. `judge_edit` returns a problem, so an empty result means success.
            if not self._claims.judge_edit(receiver, here, unclaimed, claims=True, tells_holder=False):
                # Count this as an edit. Otherwise the new claim would wait for an edit that never comes.
                self._presence.wrote(receiver, here, unclaimed)

    def _is_live_with_hooks(self, agent: str) -> bool:
        return self._sessions.has_hooks(agent) and self._sessions.is_live(agent)

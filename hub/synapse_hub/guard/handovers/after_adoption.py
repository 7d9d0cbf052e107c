"""After lines have got another writer, the automatic claims on their files follow."""

from __future__ import annotations

import time
from collections.abc import Sequence

from synapse_git.agents import agent_tasks
from synapse_git.changes.uncommitted.adoption import AdoptRequest
from synapse_git.history import sharing
from synapse_git.history.sharing import Shared
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.claims.checks import ClaimChecks
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.claims.presence import Presence
from synapse_hub.guard.sessions.notice_kinds import Adopted, Remark
from synapse_hub.guard.sessions.registry import Sessions


class AfterAdoption:
    def __init__(self, sessions: Sessions, claims: ClaimChecks, claim_ends: ClaimEnds, presence: Presence) -> None:
        self._presence = presence
        self._sessions = sessions
        self._claims = claims
        self._claim_ends = claim_ends

    def follow(self, here: Checkout, request: AdoptRequest, paths: Sequence[str]) -> None:
        """``paths``: the files in which lines were adopted. Raises: SynapseError."""
        receiver = request.receiver
        self.move_claims(here, receiver, paths)
        if not request.actor and self._is_present(receiver):
            self._sessions.notices.post(receiver, Adopted(here.root, receiver, tuple(paths)))
            self._reverse_takeover(receiver, request.writer)

    def _reverse_takeover(self, receiver: str, giver: str) -> None:
        """If the person gives a successor's lines back, the predecessor is no longer told to stop."""
        env = self._sessions.env
        task = agent_tasks.of(env, receiver)
        if task and task.taken_by == giver:
            order = Remark(f"synapse-git: {agent_tasks.taken_over(env, receiver, giver)}")
            self._sessions.notices.withdraw(receiver, [order])
            agent_tasks.put(env, receiver, task._replace(taken_by=""))

    def move_claims(self, here: Checkout, receiver: str, paths: Sequence[str]) -> None:
        """Have ``receiver`` hold the files in which it has got lines, unless others need them. Raises: SynapseError."""
        self._claim_ends.end_without_lines(here, paths, time.time())
        if not self._is_present(receiver):
            return
        rules, lines = sharing.read(here), self._claims.lines
        with lines.claiming(here):
            claimable = [path for path in paths if rules.of(here, path) is not Shared.FILE]
            free = [here.spell(path) for path in claimable if not lines.claims_on(here, path)]
            if not self._claims.judge_edit(receiver, here, free, claims=True, tells_holder=False):
                self._presence.wrote(receiver, here, free)  # or the claim would wait for an edit that never comes

    def _is_present(self, agent: str) -> bool:
        return self._sessions.has_hooks(agent) and self._sessions.is_live(agent)

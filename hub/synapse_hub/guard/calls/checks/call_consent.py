"""The person's yes to one tool call, from the question to the call's end, and what outlasts the call."""

from __future__ import annotations

import os
import time
from collections.abc import Sequence

from synapse_git.agents import pending_calls
from synapse_git.agents.consent import ApprovalItem
from synapse_git.agents.running_calls import RunningCall
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.core import notices
from synapse_hub.guard.calls.checks.call_checks import AllowedCall
from synapse_hub.guard.calls.checks.given_answers import GivenAnswers
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.sessions import mail_delivery
from synapse_hub.guard.sessions.approvals import ApprovalBeforeCall
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.writer import Hub


class CallConsent:
    """Belongs to one `ToolCall`."""

    def __init__(
        self, hub: Hub, checkouts: Checkouts, sessions: Sessions, answers: GivenAnswers, claim_ends: ClaimEnds
    ) -> None:
        self._hub = hub
        self._checkouts = checkouts
        self._sessions = sessions
        self._claim_ends = claim_ends
        self._answers = answers
        self._suspended: list[ApprovalItem] = []
        self._refs_before: dict[Checkout, object] = {}

    def ask(self, approval: ApprovalBeforeCall) -> None:
        """The checks have passed. Raises: Denied, if the call has to wait for ``allow``."""
        if approval.needs_yes:
            self._suspended = self._answers.suspend(approval.call.agent)
        approval.refuse_unless_prompted()

    def begin(self, call: RunningCall, intent: Intent, allowed: AllowedCall, places: Sequence[Checkout]) -> None:
        """Remember the yes that ``call`` has used up, and the refs before it runs."""
        if call.stakes:
            self._refs_before = {here: _refs(here) for here in (*places, *allowed.places)}
            if not call.was_prompted:
                self._answers.remember(call.agent, call.stakes, call.began)
        elif not allowed.is_confirmed and (intent.named or intent.discards or intent.commits_or_pushes):
            pending_calls.end_offers(self._sessions.env, call.agent)

    def end(self, call: RunningCall) -> None:
        """The call has run, so the answer to its prompt was yes."""
        if not call.was_prompted:
            return
        self._answers.remember(call.agent, [*self._suspended, *call.stakes], call.began)

    def clean_up(self, agent: str, items: Sequence[ApprovalItem]) -> None:
        """The call has returned. Withdraw the notices of its refusal, and end the claims that protect nothing."""
        for item in items:
            if not item.is_agents_work:
                continue
            for message in self._hub.state.mail.box(item.holder):
                if message.notice and notices.tells_of_refusal(message.sent, agent):
                    mail_delivery.withdraw(self._sessions.notices, item.holder, message)
            if os.path.lexists(f"{item.root}/.git"):
                self._claim_ends.end_without_lines(self._checkouts.at(item.root), item.paths, time.time())

    def has_moved_no_ref(self) -> bool:
        """After a commit, a reset or a dropped stash, the same command would mean something else."""
        if not self._refs_before:  # an earlier hub has begun the call
            return False
        return all(_refs(here) == before for here, before in self._refs_before.items())


def _refs(here: Checkout) -> object:
    return refs.head(here.git_dir), refs.stash(here.common_dir)

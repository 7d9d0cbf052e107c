"""The person's yes to one tool call, from the question to the call's end: what outlasts it, and who is told."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress

from synapse_git.agents import pending_calls
from synapse_git.agents.consent import Stake
from synapse_git.agents.running_calls import RunningCall
from synapse_git.base.errors import CheckoutError
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.core import notices
from synapse_hub.guard.calls.checks import taken_work
from synapse_hub.guard.calls.checks.call_checks import AllowedCall
from synapse_hub.guard.calls.checks.given_answers import GivenAnswers
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.claims.claim_ends import ClaimEnds
from synapse_hub.guard.rules.model.facts import SignalledProcesses
from synapse_hub.guard.rules.model.scene import Guard
from synapse_hub.guard.rules.wording.holder_notices import ApprovedNotice, CarriedNotice, HolderNotice
from synapse_hub.guard.sessions import mail_delivery
from synapse_hub.guard.sessions.approvals import ApprovalBeforeCall

_APPROVED = "synapse-git: The user has approved this call. The idle agent will be told, so you need not tell it."


class CallConsent:
    """Belongs to one `ToolCall`."""

    def __init__(self, guard: Guard, answers: GivenAnswers, claim_ends: ClaimEnds) -> None:
        self._guard = guard
        self._sessions = guard.sessions
        self._claim_ends = claim_ends
        # Each with what tells whether it has come true, as that was before the call.
        self._carried: dict[CarriedNotice, object] = {}
        self._approved: list[tuple[ApprovedNotice, taken_work.FindTaken]] = []
        self._answers = answers
        self._suspended: list[Stake] = []
        self._refs_before: dict[Checkout, object] = {}

    def ask(self, approval: ApprovalBeforeCall) -> None:
        """The checks have passed. Raises: Denied, if the call has to wait for ``allow``."""
        if approval.needs_yes:
            self._suspended = self._answers.suspend(approval.call.agent)
        approval.refuse_unless_prompted()

    def begin(
        self, approval: ApprovalBeforeCall, intent: Intent, allowed: AllowedCall, places: Sequence[Checkout]
    ) -> RunningCall:
        """Use up the yes, and return the call with its stakes. Raises: Denied, if a parallel call was quicker."""
        call = approval.conclude()
        self._expect(allowed.notices)
        if call.stakes:
            self._refs_before = {here: _refs(here) for here in (*places, *allowed.places)}
            if not call.was_prompted:
                self._answers.remember(call.agent, call.stakes, call.began)
        elif not allowed.is_confirmed and (intent.named or intent.discards or intent.commits_or_pushes):
            pending_calls.end_offers(self._sessions.env, call.agent)
        return call

    def end(self, call: RunningCall) -> None:
        """The call has run, so the answer to its prompt was yes."""
        if not call.was_prompted:
            return
        self._answers.remember(call.agent, [*self._suspended, *call.stakes], call.began)
        if any(stake.is_about_agent for stake in call.stakes):
            self._sessions.notices.add(call.agent, _APPROVED)

    def tell_holders(self, agent: str, stakes: Sequence[Stake], *, has_failed: bool, goes_on: bool) -> None:
        """The call has returned. Tell the agents whose work it has touched, and end the claims that protect nothing.

        ``goes_on``: a part of it may still run, as in the background.
        """
        for holder, text in dict.fromkeys(self._true_notices(has_failed=has_failed, goes_on=goes_on)):
            self._sessions.notices.add(self._sessions.listener(holder), text)
        self._expect([])
        for stake in stakes:
            if not stake.is_agents_work:
                continue
            for message in self._guard.services.hub.state.mail.box(stake.holder):
                if message.notice and notices.tells_of_refusal(message.sent, agent):
                    mail_delivery.withdraw(self._sessions.notices, stake.holder, message)
            if os.path.lexists(f"{stake.root}/.git"):
                self._claim_ends.end_without_lines(self._guard.checkouts.at(stake.root), stake.paths, time.time())

    def has_moved_no_ref(self) -> bool:
        """After a commit, a reset or a dropped stash, the same command would mean something else."""
        if not self._refs_before:  # an earlier hub has begun the call
            return False
        return all(_refs(here) == before for here, before in self._refs_before.items())

    def _expect(self, expected: Sequence[HolderNotice]) -> None:
        """Note the present state of all that these notices are about, and forget earlier ones."""
        self._carried, self._approved = {}, []
        for notice in expected:
            if isinstance(notice, CarriedNotice):
                self._carried[notice] = self._evidence(notice)
                continue
            with suppress(CheckoutError):  # the question must still be asked
                self._approved.append((notice, taken_work.watch(self._guard.checkouts, notice.finding.fact)))

    def _true_notices(self, *, has_failed: bool, goes_on: bool) -> Iterator[tuple[str, str]]:
        """Yield each holder with a text about what has happened to its work."""
        for carried, before in self._carried.items():
            if self._evidence(carried) != before:
                yield carried.holder, carried.text
        for approved, find_taken in self._approved:
            try:
                done = approved.as_done(find_taken())
            except CheckoutError:  # the call may have removed the repository
                continue
            may_be_shutting_down = isinstance(approved.finding.fact, SignalledProcesses) and not has_failed
            if done:
                yield approved.holder, done
            elif goes_on or may_be_shutting_down:
                yield approved.holder, approved.as_pending()

    def _evidence(self, notice: CarriedNotice) -> object:
        if notice.paths:
            return list(map(os.path.lexists, notice.paths))
        if not notice.root or not os.path.lexists(f"{notice.root}/.git"):
            return None
        here = self._guard.checkouts.at(notice.root)
        return _refs(here), refs.branch(here.git_dir)


def _refs(here: Checkout) -> object:
    return refs.head(here.git_dir), refs.stash(here.common_dir)

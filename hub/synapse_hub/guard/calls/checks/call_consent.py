"""The person's yes to one tool call, from the question to the call's end: what outlasts it, and who is told."""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.agents import pending_calls
from synapse_git.agents.consent import Stake
from synapse_git.agents.running_calls import RunningCall
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.guard.calls.checks.given_answers import GivenAnswers
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.sessions.approvals import ApprovalBeforeCall
from synapse_hub.guard.sessions.registry import Sessions

_APPROVED = "synapse-git: The user has approved this call. The idle agent will be told, so you need not tell it."


class CallConsent:
    """Belongs to one `ToolCall`."""

    def __init__(self, sessions: Sessions, answers: GivenAnswers) -> None:
        self._sessions = sessions
        self._answers = answers
        self._suspended: list[Stake] = []
        self._refs_before: dict[Checkout, object] = {}

    def ask(self, approval: ApprovalBeforeCall) -> None:
        """The checks have passed. Raises: Objection, if the call has to wait for ``allow``."""
        if approval.needs_yes:
            self._suspended = self._answers.suspend(approval.call.agent)
        approval.refuse_unless_prompted()

    def begin(self, approval: ApprovalBeforeCall, intent: Intent, places: Sequence[Checkout]) -> RunningCall:
        """Use up the yes, and return the call with its stakes. Raises: Objection, if a parallel call was quicker."""
        call = approval.conclude()
        if call.stakes:
            self._refs_before = {here: _refs(here) for here in places}
            if not call.was_prompted:
                self._answers.remember(call.agent, call.stakes, call.began)
        elif not approval.waiver.touches and (intent.named or intent.discards or intent.commits_or_pushes):
            pending_calls.end_offers(self._sessions.env, call.agent)
        return call

    def end(self, call: RunningCall) -> None:
        """The call has run, so the answer to its prompt was yes."""
        if not call.was_prompted:
            return
        self._answers.remember(call.agent, [*self._suspended, *call.stakes], call.began)
        if any(stake.lasts for stake in call.stakes):
            self._sessions.notices.add(call.agent, _APPROVED)

    def has_moved_no_ref(self) -> bool:
        """After a commit, a reset or a dropped stash, the same command would mean something else."""
        if not self._refs_before:  # an earlier hub has begun the call
            return False
        return all(_refs(here) == before for here, before in self._refs_before.items())


def _refs(here: Checkout) -> object:
    return refs.head(here.git_dir), refs.stash(here.common_dir)

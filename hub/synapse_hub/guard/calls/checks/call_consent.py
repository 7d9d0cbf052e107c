"""Track the user's approval of one tool call, from the question to the end of the call.

A call's "stakes" are the items for which it needs approval. Some approvals last beyond the call. Those are handed to
`GivenAnswers`.
"""

import os
import time
from collections.abc import Sequence
from dataclasses import dataclass, field

from synapse_git.agents import pending_calls
from synapse_git.agents.consent import ApprovalItem
from synapse_git.agents.running_calls import RunningCall
from synapse_git.repo import refs
from synapse_git.repo.checkout import Checkout
from synapse_hub.core import notices
from synapse_hub.guard.calls.checks.call_checks import AllowedCall
from synapse_hub.guard.calls.checks.given_answers import GivenAnswers
from synapse_hub.guard.calls.intent.call_intent import Intent
from synapse_hub.guard.claims.lifetime.claim_ends import ClaimEnds
from synapse_hub.guard.line_authors.checkouts import Checkouts
from synapse_hub.guard.sessions import mail_delivery
from synapse_hub.guard.sessions.approvals import ApprovalBeforeCall
from synapse_hub.guard.sessions.registry import Sessions
from synapse_hub.writer import Hub


@dataclass(eq=False)
class CallConsent:
    """The state of the approval for one `ToolCall`."""

    _hub: Hub
    _checkouts: Checkouts
    _sessions: Sessions
    _answers: GivenAnswers
    _claim_ends: ClaimEnds
    _suspended: list[ApprovalItem] = field(default_factory=list)
    _refs_before: dict[Checkout, object] = field(default_factory=dict)

    def ask(self, approval: ApprovalBeforeCall) -> None:
        """Prepare to ask the user, once the call has passed its checks.

        Raises: Denied, if the agent program cannot show the question, and the call has to wait for ``allow``.
        """
        # No hook reports that the user has declined. So suspend the lasting approvals before a new question. `end`
        # restores them if the call runs.
        if approval.needs_yes:
            self._suspended = self._answers.suspend(approval.call.agent)
        approval.refuse_unless_prompted()

    def begin(self, call: RunningCall, intent: Intent, allowed: AllowedCall, places: Sequence[Checkout]) -> None:
        """Remember the approval that ``call`` has used, and HEAD and the stash as they are before it runs."""
        if call.stakes:
            self._refs_before = {here: _refs(here) for here in (*places, *allowed.places)}
            # If the user is asked in the agent program's dialog, the answer is not known yet. `end` handles that case.
            if not call.was_prompted:
                self._answers.remember(call.agent, call.stakes, call.began)
        elif not allowed.is_confirmed and (intent.named or intent.discards or intent.commits_or_pushes):
            # The agent has found another way. If it repeats a refused call later, that is a new attempt.
            pending_calls.end_offers(self._sessions.env, call.agent)

    def end(self, call: RunningCall) -> None:
        """Remember the approval of a call that has run. If a dialog was shown, the user must have said yes."""
        if not call.was_prompted:
            return
        self._answers.remember(call.agent, [*self._suspended, *call.stakes], call.began)

    def clean_up(self, agent: str, items: Sequence[ApprovalItem]) -> None:
        """Clean up after an approved call has returned.

        Withdraw the notices that told other agents about its earlier refusal, and end the claims that no longer protect
        any lines.
        """
        for item in items:
            if not item.is_agents_work:
                continue
            for message in self._hub.state.mail.box(item.holder):
                if message.notice and notices.tells_of_refusal(message.sent, agent):
                    mail_delivery.withdraw(self._sessions.notices, item.holder, message)
            if os.path.lexists(f"{item.root}/.git"):
                self._claim_ends.end_without_lines(self._checkouts.at(item.root), item.paths, time.time())

    def has_moved_no_ref(self) -> bool:
        """Return true if HEAD and the stash are known to be as they were before the call.

        Only then may an approval be reused for a retry. After a commit, a reset or a dropped stash entry, the same
        command would mean something else.
        """
        # If the call began before the hub was restarted, we have nothing to compare with.
        if not self._refs_before:
            return False
        return all(_refs(here) == before for here, before in self._refs_before.items())


def _refs(here: Checkout) -> object:
    return refs.head(here.git_dir), refs.stash(here.common_dir)

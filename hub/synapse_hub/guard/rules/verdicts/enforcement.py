"""Act on a verdict of the rules."""

from __future__ import annotations

from synapse_hub.guard.objection import Objection
from synapse_hub.guard.rules.verdicts.decision import Ask, Deny, Verdict
from synapse_hub.guard.sessions.approvals import Approval


def enforce(verdict: Verdict, approval: Approval) -> None:
    """Returns if the call may go on. Raises: Objection."""
    match verdict:
        case Deny(text):
            raise Objection(text)
        case Ask(question, text):
            approval.ask(question, text)

"""Recognise that an owner has removed this hub or ended the team, and say what to do then."""

from __future__ import annotations

from synapse_git.base import texts
from synapse_hub.core.refusals import Refusal
from synapse_hub.team.peer_client import Reply

# Released owners have no reason code for this, so their words count. The same codes also mean a bad signature.
_ANSWERS = (
    ("NOT_AUTHORISED", "no member is called "),  # it shares no team with this hub any more
    ("NOT_AUTHORISED", " may not ask here for claims in "),  # it has removed this hub from one of several teams
    ("UNGOVERNED", "hub.toml names no owner"),  # it has left one of several teams
)


def is_dismissal(reply: Reply | Refusal) -> bool:
    """Does the owner answer that this hub is no member?"""
    if isinstance(reply, Refusal):
        return False
    detail = str(reply.document.get("detail"))
    return any(reply.reason == reason and words in detail for reason, words in _ANSWERS)


def refusal(owner: str, namespace: str) -> Refusal:
    """Make the refusal that tells the user that this machine is no longer a member."""
    return Refusal(
        "NOT_AUTHORISED",
        f"{owner} has removed this machine from {namespace}, or has ended that team",
        "To come back, use `team join` with a new token. "
        f"To work alone without this message: synapse-git team leave {texts.shell_operand(namespace)}",
    )

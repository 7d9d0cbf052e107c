"""Recognise that a team's owner has removed this hub or ended the team, and tell the user what to do.

The owner is the hub that grants the team's claims.
"""

from synapse_git.base import texts
from synapse_hub.core.refusals import Refusal
from synapse_hub.peers.peer_client import Reply

# Released versions have no reason code for a dismissal, and use these codes for other faults too, such as a bad
# signature. So each entry has a reason code, and words that must occur in the refusal's detail.
_ANSWERS = (
    ("NOT_AUTHORISED", "no member is called "),  # the owner shares no team with this hub any more
    ("NOT_AUTHORISED", " may not ask here for claims in "),  # the owner has removed this hub from one of several teams
    ("UNGOVERNED", "hub.toml names no owner"),  # the owner has left one of several teams
)


def is_dismissal(reply: Reply | Refusal) -> bool:
    """Return true if the owner's reply says that this hub is no longer a member."""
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
        "To work alone, with local claims and without this message: "
        f"synapse-git team leave {texts.shell_operand(namespace)}",
    )

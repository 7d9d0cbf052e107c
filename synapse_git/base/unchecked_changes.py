"""Recognise changes that could not be checked against a team's claims, and word the advice for them.

In a team, one machine's hub (the "owner") decides whether a change conflicts with somebody's claim. If the owner gives
no verdict, for example because it is offline, the change is allowed with a warning. The setting
``synapse.guard.ownerDown = refuse`` refuses the change instead.
"""

from synapse_git.base import texts

REASONS = ("OWNER_UNREACHABLE", "NOT_AUTHORISED", "UNGOVERNED", "EXPIRED", "JOURNAL_UNAVAILABLE", "QUOTA_EXCEEDED")
"""The refusals that mean that a change was not checked. ``CONTESTED`` is not among them: it stops a change."""

SEE_STATUS = "To see what is wrong: synapse-git team status"

# The hub's journal records an unchecked change as if its author had overridden a refusal, because hubs of every release
# accept that event. One of these prefixes in the event's reason marks the difference.
_OWNER_DOWN = "synapse.guard.ownerDown = warn, and "
_HUB_DOWN = "synapse.guard.hubDown = warn, and "


def apply_owner_down(setting: str, cause: str) -> str:
    """Apply ``synapse.guard.ownerDown`` to a change that the owner has not checked because of ``cause``.

    Return the text of the refusal, or '' if the change may go on with a warning.
    """
    if setting == "warn":
        return ""
    return f"{cause}. The setting synapse.guard.ownerDown forbids changes that the owner has not checked"


def advice(reason: str, fix: str) -> str:
    """Return the advice for a missing verdict. The change was allowed, so the advice is never to retry it."""
    if reason in ("OWNER_UNREACHABLE", "QUOTA_EXCEEDED"):
        return SEE_STATUS
    return texts.safe(fix, most=None) or SEE_STATUS


def unconfirmed(reason: str, detail: str, fix: str) -> dict[str, str]:
    """Return the fields that mark a verdict as not confirmed by the owner, given the error that was in the way."""
    return {"unconfirmed": detail, "unconfirmed_reason": reason, "unconfirmed_fix": advice(reason, fix)}


def reason_text(reason: str) -> str:
    """Return the journal's ``reason_text`` for a change that got no verdict because of ``reason``."""
    return _OWNER_DOWN + reason


def cause(recorded: str) -> str:
    """Explain why a change was not checked, given its ``recorded`` reason. Return '' for a real override."""
    if recorded.startswith(_OWNER_DOWN):
        return f"the team's owner gave no verdict ({texts.safe(recorded.removeprefix(_OWNER_DOWN))})"
    if recorded.startswith(_HUB_DOWN):
        return texts.safe(recorded)
    return ""

"""Format a refusal as the JSON error document that clients and hooks read."""

from typing import Any

from synapse_git.base.errors import REASONS
from synapse_hub.core.refusals import Refusal


def problem_document(refusal: Refusal, seq: int, now: float) -> dict[str, Any]:
    """Format a refusal as a problem document of RFC 9457."""
    body: dict[str, Any] = {
        "type": f"urn:synapse-git:reason:{refusal.reason}",
        "title": refusal.reason.replace("_", " ").capitalize(),
        # Each reason has ``(HTTP status, exit status)``.
        "status": REASONS[refusal.reason][0],
        "reason": refusal.reason,
        "detail": refusal.detail,
        "seq": seq,
        "now": now,
    }
    if refusal.fix:
        body["fix"] = refusal.fix
    if refusal.conflicts:
        body["conflicts"] = [conflict.document() for conflict in refusal.conflicts]
    if refusal.waiting:
        body["waiting"] = refusal.waiting
    return body

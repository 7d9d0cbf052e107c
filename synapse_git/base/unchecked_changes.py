"""Changes on which a team's owner gave no verdict: how to recognise them, and what to advise.

Such a change goes on with a warning, unless ``synapse.guard.ownerDown`` is ``refuse``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from synapse_git.base import texts

REASONS = ("OWNER_UNREACHABLE", "NOT_AUTHORISED", "UNGOVERNED", "EXPIRED", "JOURNAL_UNAVAILABLE", "QUOTA_EXCEEDED")
"""The refusals that say nothing about the change itself. ``CONTESTED`` is not among them: it stops a change."""

SEE_STATUS = "To see what is wrong: synapse-git team status"

# The journal stores an unchecked change as an override whose reason begins so. Hubs of every release accept that.
_OWNER_DOWN = "synapse.guard.ownerDown = warn, and "
_HUB_DOWN = "synapse.guard.hubDown = warn, and "


def advice(problem: Mapping[str, Any]) -> str:
    """What to do about a missing verdict. The change has gone on, so there is nothing to try again."""
    if problem["reason"] in ("OWNER_UNREACHABLE", "QUOTA_EXCEEDED"):
        return SEE_STATUS
    return texts.safe(problem.get("fix", ""), most=None) or SEE_STATUS


def reason_text(reason: str) -> str:
    """The ``reason_text`` under which the journal records a change that had no verdict because of ``reason``."""
    return _OWNER_DOWN + reason


def cause(recorded: str) -> str:
    """Why an override with this ``reason_text`` was not checked; '' if its author really overrode a refusal."""
    if recorded.startswith(_OWNER_DOWN):
        return f"the team's owner gave no verdict ({texts.safe(recorded.removeprefix(_OWNER_DOWN))})"
    if recorded.startswith(_HUB_DOWN):
        return texts.safe(recorded)
    return ""

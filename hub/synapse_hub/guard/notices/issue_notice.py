"""Word the notice that somebody may already be working on an issue. Start at `text`.

The notice lists "leads": the branches and the claimed names that contain the issue's key, such as PAY-12. Each lead
has an id. The agent's record stores the ids that it was told, so that it hears of a lead only once.

This module does no I/O.
"""

from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base import texts
from synapse_git.base.repo_paths import show
from synapse_git.protocol.unmerged import UnmergedChange
from synapse_hub.core.claim import Claim

LEAD_ID_PREFIX = "issue "

_MAX_LISTED = 3
_HEADING = "synapse-git: Somebody may already be working on this issue:"
_ADVICE = "If your task may repeat that work, tell the user before you change any file. Otherwise go on."


class Lead(NamedTuple):
    """One row of the notice. ``later_ids`` are the ids under which the same lead may turn up later."""

    id: str
    issue: str
    description: str
    later_ids: tuple[str, ...] = ()


def branch_id(common_dir: str, branch: str, machine: str = "") -> str:
    """Return the id of a branch. Two machines may each start a branch of one name. This clone's have no machine."""
    return f"{LEAD_ID_PREFIX}branch {common_dir} {machine} {branch}"


def branch_lead(change: UnmergedChange, issue: str, common_dir: str, now: float) -> Lead:
    branch = change.side.name_on_remote
    once_fetched = branch_id(common_dir, branch)
    return Lead(branch_id(common_dir, branch, change.side.machine), issue, change.describe(now), (once_fetched,))


def claim_lead(claim: Claim, name: str, issue: str, now: float) -> Lead:
    """Describe a claim on ``name``. ``now`` is by the hub's clock, like the times in a claim."""
    description = f"{texts.safe(claim.holder)} claimed the name {show(name)} {texts.span(now - claim.granted_at)} ago"
    return Lead(f"{LEAD_ID_PREFIX}claim {claim.tree} {claim.holder} {name}", issue, description)


def text(leads: Sequence[Lead]) -> str:
    rows = [f"  {lead.issue}: {lead.description}" for lead in leads[:_MAX_LISTED]]
    if len(leads) > _MAX_LISTED:
        rows.append(f"  and {len(leads) - _MAX_LISTED} more:  synapse-git status --all-hosts")
    return "\n".join([_HEADING, *rows, _ADVICE])


def ids(leads: Sequence[Lead]) -> list[str]:
    """Return the ids to store once the agent has been told of ``leads``."""
    return [*(lead.id, *lead.later_ids) for lead in leads]

"""Tell the hub that grants a claim about the work under it: its report, its renames, and its merge.

In a team, that hub is called the owner, and the other hubs forward their commands to it. The functions work on any hub,
also without a team. Call them on the event loop. None retries.

Those with a result return '' on success, and otherwise the reason of the refusal, such as STALE_EPOCH.
"""

from collections.abc import Collection

from synapse_git.base.constants import HUB_AGENT
from synapse_git.base.repo_paths import paths_to_wire
from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core import notices
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import (
    DropEarlier,
    EndMerged,
    FollowRename,
    ReleaseClaim,
    ReportWork,
    SendMessage,
    TakeClaim,
    TaskCommand,
)
from synapse_hub.core.events import made_from
from synapse_hub.core.refusals import Refusal
from synapse_hub.service.services import Services

# The agent in whose name a hub ends another machine's claim.
_MERGE_CHECK_AGENT = "merge-check"


async def send_report(services: Services, claim: Claim, report: WorkReport) -> str:
    """Replace the report of a claim that an agent of this machine holds.

    Do nothing if the claim has no report: it is in no team, or 0.17.0 has granted it.
    """
    if claim.report is None:
        return ""
    command = made_from(claim, ReportWork, agent=claim.holder, report=report.shortened())
    refusal = await _submit(services, command)
    return refusal.reason if refusal else ""


async def take(services: Services, command: TakeClaim) -> str:
    """Take or widen a claim that applies to all checkouts, for a change in the checkout ``command.origin``."""
    if refusal := await _submit(services, command):
        return refusal.reason
    await services.claims.note_taken((command.namespace, command.task_id), command.origin, command.paths or ())
    return ""


async def drop_earlier(services: Services, claim: Claim, part_epoch: int, paths: Collection[str]) -> str:
    """Keep ``paths`` from returning to the earlier holder whose part of ``claim`` has the epoch ``part_epoch``."""
    command = made_from(claim, DropEarlier, agent=_MERGE_CHECK_AGENT, earlier_epoch=part_epoch, paths=tuple(paths))
    refusal = await _submit(services, command)
    return refusal.reason if refusal else ""


async def give_up(services: Services, claim: Claim, paths: Collection[str]) -> str:
    """Release some ``paths`` of a claim of this machine, whose changes were discarded."""
    command = made_from(claim, ReleaseClaim, agent=claim.holder, paths=tuple(sorted(paths)))
    refusal = await _submit(services, command)
    await services.claims.refresh()
    return refusal.reason if refusal else ""


async def end_as_merged(services: Services, claim: Claim, paths: Collection[str] = ()) -> str:
    """End a claim that lasts until its work is merged, or only some of its ``paths``, and have its holder told.

    For another machine's claim, the proof must rest on ``claim.report``. The owner refuses if that has changed.
    """
    agent = claim.holder if _is_held_on_this_machine(services, claim) else _MERGE_CHECK_AGENT
    command = made_from(claim, EndMerged, agent=agent, paths=tuple(sorted(paths)) or None)
    refusal = await _submit(services, command)
    await services.claims.refresh()
    return refusal.reason if refusal else ""


def _is_held_on_this_machine(services: Services, claim: Claim) -> bool:
    # A member's state has only its own claims, whereas the owner's has those of all machines.
    names = services.team.names
    return claim.key in services.claims.state().claims and names.host(claim.holder) == names.me


async def add_renamed(services: Services, claim: Claim, paths: Collection[str], worktree: str) -> None:
    """Add the names that a commit in ``worktree`` has given to claimed files. If that fails, tell the holder."""
    if claim.process:
        await _tell_of_unclaimed_rename(services, claim, paths, "it belongs to a run")
        return
    command = made_from(claim, FollowRename, agent=claim.holder, epoch=None, paths=tuple(paths))
    refusal = await _submit(services, command)
    if refusal is not None:
        await _tell_of_unclaimed_rename(services, claim, paths, refusal.detail)
        return
    # The paths of `claim --shared` belong to no worktree.
    taken_in = worktree if services.claims.taken_in(claim) else ""
    await services.claims.note_taken(claim.key, taken_in, paths)


async def _tell_of_unclaimed_rename(services: Services, claim: Claim, paths: Collection[str], reason: str) -> None:
    text = notices.unclaimed_rename(services.hub.state, claim, paths_to_wire(sorted(paths)), reason)
    await services.transact(SendMessage(agent=HUB_AGENT, to=claim.holder, body=text))


async def _submit(services: Services, command: TaskCommand) -> Refusal | None:
    await services.peer_feeds.wait_for_feeds(command.namespace)
    ownership = services.team.resolve(command.namespace)
    return ownership.refusal or await services.forwarder.submit(ownership.remote_owner, command)

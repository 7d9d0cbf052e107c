"""Tell the hub that grants a claim about the work under it: its report, and its merge.

The functions work on a team's owner, on a member, and without a team. Call them on the event loop. Each returns '' on
success, and otherwise the reason of the refusal, such as OWNER_UNREACHABLE or STALE_EPOCH. Neither retries.
"""

from __future__ import annotations

import os

import msgspec
from msgspec.structs import replace

from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import EndMerged, ReportWork
from synapse_hub.core.events import made_from
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.work_report import WorkReport
from synapse_hub.peers.forwarding import ForwardedRequest
from synapse_hub.service.callers import of_user
from synapse_hub.service.services import Services

# The name under which a hub ends another machine's claim.
_PROVER = "merge-check"


async def send_report(services: Services, claim: Claim, report: WorkReport) -> str:
    """Replace the report of a claim that an agent of this machine holds.

    Do nothing if the claim has no report: it is in no team, or an owner that knows no reports has granted it.
    """
    while not report.fits():
        report = replace(report, files=report.files[: len(report.files) // 2], has_further_work=True)
    if claim.report in (None, report):
        return ""
    return await _submit(services, "team/work", made_from(claim, ReportWork, agent=claim.owner, report=report))


async def end_as_merged(services: Services, claim: Claim) -> str:
    """End a claim that lasts until its work is merged, and have its holder told.

    For another machine's claim, the proof must rest on ``claim.report``. The owner refuses if that has changed.
    """
    # A member's state has only its own claims, whereas the owner's has those of all machines.
    names = services.team.names
    is_own = claim.key in services.claims.state().claims and names.host(claim.owner) == names.me
    command = made_from(claim, EndMerged, agent=claim.owner if is_own else _PROVER)
    reason = await _submit(services, "team/merged", command)
    await services.claims.refresh()
    return reason


async def _submit(services: Services, verb: str, command: ReportWork | EndMerged) -> str:
    await services.peer_feeds.wait_for_feeds(command.namespace)
    ownership = services.team.resolve(command.namespace)
    if ownership.refusal:
        return ownership.refusal.reason
    if ownership.kind == "remote":
        request = ForwardedRequest(verb, msgspec.json.encode(command), command, of_user(os.geteuid()))
        return (await services.forwarder.forward(ownership.owner, request)).reason
    outcome = (await services.transact(command)).outcome
    return outcome.reason if isinstance(outcome, Refusal) else ""

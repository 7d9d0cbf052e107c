"""Send what a scan has found under a claim to the hub that has granted the claim. Start at `ScanSender.send`.

That hub may be this one, or a team's owner on another machine. The methods start a request, and do not wait for its
answer. The caller holds the claim's lock.
"""

from dataclasses import dataclass

from synapse_git.claimed_work.report import WorkReport
from synapse_hub.core.claim import Claim
from synapse_hub.event_loop import EventLoop
from synapse_hub.guard.claims.merges.watched_claims import WatchedClaim
from synapse_hub.lockable.merge_queries import LockableMerges
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work


@dataclass(eq=False)
class ScanSender:
    _services: Services
    _loop: EventLoop
    _lockable: LockableMerges

    def send(self, claim: Claim, watched: WatchedClaim) -> None:
        """Send the last scan's result, if the claim does not show it yet. The next poll repeats a failed request."""
        if claim.revoked:
            # Another machine has already ended the claim.
            return
        if watched.last_request and not watched.last_request.done():
            return

        if claim.report and (watched.is_merged or watched.has_unsent_report(claim)):
            # The report is about to go. Others must still be warned if they change an older lockable file.
            self._lockable.record_merge(claim.namespace, claim.report)
        if watched.is_merged:
            watched.last_request = self._loop.start(claim_work.end_as_merged(self._services, claim))
        elif watched.has_unsent_report(claim):
            self.send_report(claim, watched)

    def send_report(self, claim: Claim, watched: WatchedClaim) -> None:
        """Send the last scan's report of the pushed work, if there is one."""

        async def deliver(report: WorkReport) -> str:
            refusal = await claim_work.send_report(self._services, claim, report)
            watched.delivered_report = None if refusal else report
            return refusal

        if watched.report:
            watched.last_request = self._loop.start(deliver(watched.report))

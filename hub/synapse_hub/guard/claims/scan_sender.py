"""Send what a scan has found under a claim to the hub that has granted the claim. Start at `ScanSender.send`.

That hub may be this one, or a team's owner on another machine. The methods start a request, and do not wait for its
answer. The caller holds the claim's lock.
"""

from dataclasses import dataclass

from msgspec.structs import replace

from synapse_git.claimed_work.report import WorkReport
from synapse_git.repo import lockable_files
from synapse_hub.core.claim import Claim
from synapse_hub.guard.claims import leaving_files
from synapse_hub.guard.claims.local_clones import LocalClones
from synapse_hub.guard.claims.outdated_files import OutdatedFiles
from synapse_hub.guard.claims.watched_claims import Leaving, PollCache, WatchedClaim
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_work


@dataclass(eq=False)
class ScanSender:
    _services: Services
    _loop: EventLoop
    _clones: LocalClones
    _outdated: OutdatedFiles

    def send(self, claim: Claim, watched: WatchedClaim) -> None:
        """Send the last scan's result, if the claim does not show it yet. The next poll repeats a failed request."""
        if claim.revoked:
            # Another machine has already ended the claim.
            return
        if watched.last_request and not watched.last_request.done():
            return

        if claim.report and not claim.is_lockable:
            will_end_or_replace_report = watched.is_merged or watched.has_unsent_report(claim)
            if will_end_or_replace_report:
                self._record_merged_versions(claim, claim.report)

        # If a file has changed since the scan, it may have new work. So release nothing until the next scan.
        leaving = Leaving() if watched.is_scan_invalid else watched.leaving
        if watched.is_merged:
            watched.last_request = self._loop.start(claim_work.end_as_merged(self._services, claim))
        elif leaving.merged:
            self._outdated.record_merge(claim, leaving)
            watched.last_request = self._loop.start(claim_work.end_as_merged(self._services, claim, leaving.merged))
        elif leaving.given_up:
            watched.last_request = self._loop.start(claim_work.give_up(self._services, claim, leaving.given_up))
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

    def _record_merged_versions(self, claim: Claim, report: WorkReport) -> None:
        """Record which lockable files of an ordinary claim are merged, so that others are warned of older versions."""
        clones = self._clones.one_checkout_each(self._clones.of_project(claim.namespace))
        with_lockable = [clone for clone in clones if lockable_files.is_used(clone.root, clone.git_dir)]
        # A pushed version counts as merged even if the file has further work.
        all_finished = replace(report, further_files=())
        merged = leaving_files.of_report(claim, all_finished, with_lockable, PollCache())
        self._outdated.record_merge(claim, merged)

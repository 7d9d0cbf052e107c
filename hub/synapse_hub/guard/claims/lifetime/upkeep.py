"""Maintain this machine's claims periodically.

Each round ends the claims of `synapse-git with` and `synapse-git run` commands that were killed. It also synchronizes
with each team's "owner", the hub that grants the team's claims.
"""

import logging
from concurrent.futures import Future

import msgspec

from synapse_git.base import processes
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import COMMAND, HUB_AGENT
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.commands import ReleaseClaim
from synapse_hub.core.events import made_from
from synapse_hub.event_loop import EventLoop
from synapse_hub.service import claimed_files
from synapse_hub.service.services import Services
from synapse_hub.service.team import edit_holds
from synapse_hub.threads import in_own_thread

_GONE = "its process is gone"

log = logging.getLogger("synapse_hub")


class ClaimUpkeep:
    def __init__(self, services: Services, loop: EventLoop) -> None:
        self._services = services
        self._loop = loop
        self._catching_up: Future[None] | None = None
        self._ending_runs: dict[TaskKey, Future[None]] = {}

    def run(self) -> None:
        """Start one round, without waiting for any other hub. Do not call this on the event loop."""
        claims = self._services.claims
        # Do nothing while another hub may be the leader, because this hub's state may be out of date.
        if self._services.hub.behind:
            return
        # These are claims on names instead of files, such as the locks of `synapse-git with`.
        if killed := [claim for claim in claims.names() if _was_killed(claim)]:
            self._loop.start(claims.end_all(killed))
        self._end_killed_runs()
        if self._services.team.settings.namespaces and (self._catching_up is None or self._catching_up.done()):
            self._catching_up = self._loop.start(self._catch_up())

    def _end_killed_runs(self) -> None:
        """Start a release for each run whose process is gone. If it fails, the next round retries it."""
        team, now = self._services.team, self._services.hub.now()
        self._ending_runs = {key: request for key, request in self._ending_runs.items() if not request.done()}
        for claim in self._services.claims.state().claims.values():
            is_run_here = claim.process and claim.live(now) and team.names.host(claim.holder) == team.id
            if is_run_here and claim.key not in self._ending_runs and _is_gone(claim.process):
                self._ending_runs[claim.key] = self._loop.start(self._end_run(claim))

    async def _end_run(self, claim: Claim) -> None:
        """Release the claim of a killed run by force, which keeps the task's checkpoint.

        The request names the run's process, so it cannot end the claim of a later attempt at the task.
        """
        services = self._services
        release = made_from(claim, ReleaseClaim, agent=claim.holder, epoch=None, force=True, reason_text=_GONE)
        await in_own_thread(services.guard_parts().before_release, release, claim)
        granting = services.team.resolve(claim.namespace)
        if granting.kind != "remote":
            # Release in the hub's own name, because the holder's name may be reserved for a session.
            release = msgspec.structs.replace(release, agent=HUB_AGENT)
        await services.forwarder.submit(granting.remote_owner, release)

    async def _catch_up(self) -> None:
        try:
            await self._services.claims.refresh()
            self._services.claims.send_pending()
            self._extend_for_connected_sessions()
            # Check recent edits against claims that other machines have reported since. Then move the claims of edits
            # to the hub at which the team's `edits` setting wants them.
            await claimed_files.judge_late_claims(self._services)
            await edit_holds.move_all(self._services)
        except Exception:
            log.exception("a bug in the upkeep of a team's claims")

    def _extend_for_connected_sessions(self) -> None:
        """Extend the leases that other hubs have granted to sessions which are still connected here.

        `Roster` does the same for the leases that this hub has granted.
        """
        hub = self._services.hub
        for claim in self._services.claims.forwarded():
            if claim.holder in hub.state.names.live and claim.wants_extension(hub.now()):
                self._services.forwarder.keep_alive(claim.holder)


def _was_killed(claim: Claim) -> bool:
    """Return true for the claim of a `synapse-git with` whose process is gone."""
    return claim.kind is ClaimKind.COMMAND and _is_gone(claim.task_id.removeprefix(COMMAND))


def _is_gone(process: str) -> bool:
    pid, _, start = process.partition(":")
    return pid.isdigit() and not processes.is_running(int(pid), start)

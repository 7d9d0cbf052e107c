"""Periodic work on this machine's claims: free the names of killed commands, and catch up with a team's owner."""

from __future__ import annotations

import logging
from concurrent.futures import Future

from synapse_git.base import processes
from synapse_git.base.constants import COMMAND
from synapse_hub.core.claim import Claim
from synapse_hub.guard.transport.event_loop import EventLoop
from synapse_hub.service.services import Services
from synapse_hub.service.teams import edit_holds

log = logging.getLogger("synapse_hub")


class ClaimUpkeep:
    def __init__(self, services: Services, loop: EventLoop) -> None:
        self._services = services
        self._loop = loop
        self._catching_up: Future[None] | None = None

    def run(self) -> None:
        """Start one round, without waiting for any owner. Not for the event loop."""
        claims = self._services.claims
        if self._services.hub.behind:
            return
        if killed := [claim for claim in claims.names() if _was_killed(claim)]:
            self._loop.start(claims.end_all(killed))
        if self._services.team.settings.namespaces and (self._catching_up is None or self._catching_up.done()):
            self._catching_up = self._loop.start(self._catch_up())

    async def _catch_up(self) -> None:
        try:
            await self._services.claims.refresh()
            self._services.claims.send_pending()
            self._extend_for_connected_sessions()
            await edit_holds.move_all(self._services)
        except Exception:
            log.exception("a bug in the upkeep of a team's claims")

    def _extend_for_connected_sessions(self) -> None:
        """`Roster` does the same for the leases that this hub has granted."""
        hub = self._services.hub
        for claim in self._services.claims.forwarded():
            if claim.owner in hub.state.names.live and claim.wants_extension(hub.now()):
                self._services.forwarder.keep_alive(claim.owner)


def _was_killed(claim: Claim) -> bool:
    """Is it the claim of a `synapse-git with` whose command is gone?"""
    pid, _, start = claim.task_id.removeprefix(COMMAND).partition(":")
    return claim.task_id.startswith(COMMAND) and pid.isdigit() and not processes.is_running(int(pid), start)

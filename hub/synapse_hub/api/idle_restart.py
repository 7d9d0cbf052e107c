"""Give memory back by restarting a hub that has grown, at a moment when nobody needs it.

A large undo makes millions of small objects. Python keeps each block of memory in which one object survives, so
collecting garbage and trimming the heap return only a third of the growth.
"""

from __future__ import annotations

import resource
import time
from collections.abc import Callable
from typing import NamedTuple

from synapse_git.agents import agent_names
from synapse_git.base import files
from synapse_hub.api.page.listener import WebPage
from synapse_hub.api.server import Server
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories

MAX_GROWTH = 1.5
IDLE_S = 120.0


class HubUse(NamedTuple):
    """The parts of the hub that know whether a restart would disturb anybody."""

    services: Services
    server: Server
    page: WebPage
    histories: Histories
    has_busy_agents: Callable[[], bool]

    def is_idle(self) -> bool:
        """Is nothing open that a restart would interrupt or forget? For the event loop."""
        if self._has_clients() or self._is_recording():
            return False
        return not (self._has_agents_without_session() or self.has_busy_agents())

    def _has_clients(self) -> bool:
        services = self.services
        if services.team.peers or services.team.known():
            return True
        if self.server.server_state.connections or self.page.is_open or services.waiters.are_any():
            return True
        return any(claim.process for claim in services.hub.state.claims.values())

    def _is_recording(self) -> bool:
        """A history stays awake while a call or a job is open."""
        return bool(self.histories.running()) and not self.histories.are_asleep()

    def _has_agents_without_session(self) -> bool:
        """The next hub would not know where they work, and would not watch there."""
        for worktree in self.services.hub.state.worktrees:
            present = self.services.checkouts.activity(("", worktree)).present(time.time())
            if not all(map(agent_names.is_session, present)):
                return True
        return False


class RestartPolicy:
    """Decides when to restart. ``is_restarted``: this hub is the result of such a restart. Times are monotonic."""

    def __init__(self, is_idle: Callable[[], bool], resident_bytes: int, now: float, *, is_restarted: bool) -> None:
        self._is_idle = is_idle
        self._needed_bytes = resident_bytes
        self._busy_at = now
        # What a restarted hub takes at once, as for a large repository, the next one would take too.
        self._settled_at = now + IDLE_S if is_restarted else now

    def calls_for_restart(self, resident_bytes: int, now: float) -> bool:
        """Has the hub been too large and idle for `IDLE_S`? Meant to be polled."""
        if now < self._settled_at:
            self._needed_bytes = max(self._needed_bytes, resident_bytes)
        if resident_bytes <= MAX_GROWTH * self._needed_bytes or not self._is_idle():
            self._busy_at = now
        return now > self._busy_at + IDLE_S


def resident_bytes() -> int:
    """How much memory this process takes now."""
    try:
        return int(files.read("/proc/self/statm", 256).split()[1]) * resource.getpagesize()
    except OSError:
        import psutil  # takes memory itself, and Linux does not need it

        return int(psutil.Process().memory_info().rss)

"""Give memory back to the system by restarting a hub that has grown, at a moment when nobody needs it.

A large undo creates millions of small objects. Python keeps each block of memory in which even one object survives. So
collecting garbage and trimming the heap give back only a third of the growth.

`RestartPolicy` decides when to restart, and `HubUse.is_idle` says whether a restart would disturb anybody.
"""

import resource
import time
from collections.abc import Callable
from typing import NamedTuple

lazy import psutil

from synapse_git.agents import agent_names
from synapse_git.base import files
from synapse_hub.api.page.listener import WebPage
from synapse_hub.api.server import Server
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories

# Restart once the hub has used more than this multiple of its initial memory, and been idle, for `IDLE_S` seconds.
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
        """Return true if a restart would interrupt or forget nothing. Call this on the event loop."""
        if self._has_clients() or self._is_recording():
            return False
        return not (self._has_agents_without_session() or self.has_busy_agents())

    def _has_clients(self) -> bool:
        """Return true if the hub has a team, a connection or an open web page, or if anybody waits.

        A claim that is bound to a running process, as with `synapse-git run`, counts too.
        """
        services = self.services
        if services.team.peers or services.team.known():
            return True
        if self.server.server_state.connections or self.page.is_open or services.waiters.are_any():
            return True
        return any(claim.process for claim in services.hub.state.claims.values())

    def _is_recording(self) -> bool:
        """Return true if the edit history of some checkout is active.

        A history stays active ("awake") while a tool call, or a job that a call has left running, is open.
        """
        return bool(self.histories.running()) and not self.histories.are_asleep()

    def _has_agents_without_session(self) -> bool:
        """Return true if an agent that is not a coding agent's session, such as one named by the user, is present.

        The restarted hub would not know in which worktree such an agent works, and would not watch that worktree.
        """
        for worktree in self.services.hub.state.worktrees:
            present = self.services.checkouts.activity(("", worktree)).present(time.time())
            if not all(map(agent_names.is_session, present)):
                return True
        return False


class RestartPolicy:
    """The rule that decides when the hub restarts. All times are monotonic.

    ``is_restarted`` says that this hub process is itself the result of such a restart.
    """

    def __init__(self, is_idle: Callable[[], bool], resident_bytes: int, now: float, *, is_restarted: bool) -> None:
        self._is_idle = is_idle
        self._needed_bytes = resident_bytes
        self._busy_or_small_at = now
        # A restarted hub may grow again at once, as for a large repository. Another restart would not help, since the
        # next hub would need the same memory. So count what it uses in its first `IDLE_S` seconds as needed.
        self._warm_up_ends_at = now + IDLE_S if is_restarted else now

    def calls_for_restart(self, resident_bytes: int, now: float) -> bool:
        """Return true if the hub has been both too large and idle for `IDLE_S`. Call this periodically."""
        if now < self._warm_up_ends_at:
            self._needed_bytes = max(self._needed_bytes, resident_bytes)
        if resident_bytes <= MAX_GROWTH * self._needed_bytes or not self._is_idle():
            self._busy_or_small_at = now
        return now > self._busy_or_small_at + IDLE_S


def resident_bytes() -> int:
    """Return how much memory this process uses now."""
    try:
        return int(files.read("/proc/self/statm", 256).split()[1]) * resource.getpagesize()
    except OSError:
        return int(psutil.Process().memory_info().rss)

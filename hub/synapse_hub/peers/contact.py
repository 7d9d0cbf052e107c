"""Send requests to the other hubs of a team ("peers"), and track which of them answer.

This is a circuit breaker for optional requests, such as the check of an edit. Those requests stop waiting for a peer
after two timeouts, since a single timeout may be a lost packet. Claims and releases are always sent. Otherwise a script
would fail just after the network has returned.
"""

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass

from synapse_git.base.constants import OWNER_DEADLINE_SECONDS
from synapse_hub.peers.membership import Membership
from synapse_hub.peers.peer_client import JSON, PING_ROUTE, Reply, TimedOut, Unreachable

# A failure that takes this long counts as a timeout. For example, "no route to host" can take a few seconds.
_SLOW_FAILURE_S = 0.5


@dataclass
class _Outage:
    """A period in which requests to a peer time out.

    Attributes:
        since: the monotonic time of the first timeout.
        is_repeated: whether a request that was sent after the first timeout has timed out too.
    """

    error: str
    since: float
    is_repeated: bool = False


class Contact:
    """A sender of requests that pings each peer that has timed out until it answers. Use it on the event loop only."""

    def __init__(self, team: Membership) -> None:
        self._team = team
        self._outages: dict[str, _Outage] = {}
        self._probes: dict[str, asyncio.Task[None]] = {}
        self._next_answers: dict[str, asyncio.Event] = {}

    def outage(self, peer: str) -> str:
        """Return the error of a request to ``peer`` that timed out, or '' if the peer has no outage now."""
        outage = self._outages.get(peer)
        return outage.error if outage else ""

    def is_away(self, peer: str) -> bool:
        """Return true if two requests in a row have timed out. Optional requests should then not wait for ``peer``."""
        outage = self._outages.get(peer)
        return outage is not None and outage.is_repeated

    async def post(self, peer: str, target: str, headers: dict[str, str], body: bytes, deadline_s: float) -> Reply:
        """Send a request, and note whether the peer answered in time. Raises: Unreachable."""
        sent_at = time.monotonic()
        try:
            reply = await self._team.client(peer).ask("POST", target, headers, body, deadline_s=deadline_s)
        except Unreachable as error:
            if isinstance(error, TimedOut) or time.monotonic() - sent_at > _SLOW_FAILURE_S:
                self._note_timeout(peer, str(error), sent_at)
            else:
                # The failure was quick, so trying again costs nothing, and finds a restarted hub at once.
                self._outages.pop(peer, None)
            raise
        self.note_heard(peer)
        return reply

    def note_heard(self, peer: str) -> None:
        """End the outage of ``peer``, since it has answered or its feed (its stream of changes) has sent something."""
        self._outages.pop(peer, None)
        if answered := self._next_answers.pop(peer, None):
            answered.set()

    def next_answer(self, peer: str) -> asyncio.Event:
        """Return an event that is set when ``peer`` next answers a request."""
        return self._next_answers.setdefault(peer, asyncio.Event())

    def _note_timeout(self, peer: str, error: str, sent_at: float) -> None:
        outage = self._outages.setdefault(peer, _Outage(error, time.monotonic()))
        # Requests that were in flight at the same time count as one timeout.
        if sent_at >= outage.since:
            outage.is_repeated = True
        if peer not in self._probes or self._probes[peer].done():
            self._probes[peer] = asyncio.create_task(self._probe(peer))

    async def _probe(self, peer: str) -> None:
        """Ping ``peer`` until its outage ends.

        A ping waits long enough for a slow handshake, and leaves the connection open. The loop needs no pause, because
        a quick failure ends the outage.
        """
        while peer in self._outages:
            with suppress(Unreachable):
                await self.post(peer, PING_ROUTE, JSON, b"{}", OWNER_DEADLINE_SECONDS)

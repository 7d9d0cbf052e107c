"""Send requests to peers, and track which of them answer. This is a circuit breaker for optional requests.

Checks stop waiting after two timeouts, since one may be a lost packet. Claims and releases always ask, or a script
would fail just after the network has returned.
"""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass

from synapse_git.base.constants import OWNER_DEADLINE_SECONDS
from synapse_hub.team.membership import Membership
from synapse_hub.team.peer_client import JSON, PING_ROUTE, Reply, TimedOut, Unreachable

# A failure that takes this long counts as a timeout, as "no route to host" does after a few seconds.
_SLOW_FAILURE_S = 0.5


@dataclass
class _Outage:
    """A peer's timeouts. ``since``: the monotonic time of the first. ``is_repeated``: a later request had one too."""

    error: str
    since: float
    is_repeated: bool = False


class Contact:
    """Sends requests, and pings each peer that has timed out until it answers. On the event loop only."""

    def __init__(self, team: Membership) -> None:
        self._team = team
        self._outages: dict[str, _Outage] = {}
        self._probes: dict[str, asyncio.Task[None]] = {}
        self._next_answers: dict[str, asyncio.Event] = {}

    def outage(self, peer: str) -> str:
        """The error of a request that timed out, or '' if ``peer`` was heard since."""
        outage = self._outages.get(peer)
        return outage.error if outage else ""

    def is_away(self, peer: str) -> bool:
        """Have two requests in a row timed out? Then nothing should wait for ``peer`` that can do without it."""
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
                self._outages.pop(peer, None)  # asking again costs nothing, and finds a restarted hub at once
            raise
        self.note_heard(peer)
        return reply

    def note_heard(self, peer: str) -> None:
        """End the outage of ``peer``, since it has answered or its feed has sent something."""
        self._outages.pop(peer, None)
        if answered := self._next_answers.pop(peer, None):
            answered.set()

    def next_answer(self, peer: str) -> asyncio.Event:
        """An event that is set when ``peer`` next answers a request."""
        return self._next_answers.setdefault(peer, asyncio.Event())

    def _note_timeout(self, peer: str, error: str, sent_at: float) -> None:
        outage = self._outages.setdefault(peer, _Outage(error, time.monotonic()))
        if sent_at >= outage.since:  # concurrent requests count once
            outage.is_repeated = True
        if peer not in self._probes or self._probes[peer].done():
            self._probes[peer] = asyncio.create_task(self._probe(peer))

    async def _probe(self, peer: str) -> None:
        """Ping until the outage ends. A ping also outlasts a slow handshake, and leaves its connection open.

        It needs no pause, since only slow failures keep an outage going.
        """
        while peer in self._outages:
            with suppress(Unreachable):
                await self.post(peer, PING_ROUTE, JSON, b"{}", OWNER_DEADLINE_SECONDS)

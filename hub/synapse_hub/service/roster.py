"""Track the connections of each session, and tell the writer when a session's last one closes.

Belongs to the event loop. Which session a name is bound to is durable, and decided in `core/name_ownership.py`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from synapse_git.base.constants import IDENTITY_CLOSE_CODE, NAME_OWNED_CLOSE_CODE
from synapse_hub.core.commands import EndSessions, ExtendLeases
from synapse_hub.core.events import Event, MessageSent, NameReclaimed, NameReleased
from synapse_hub.writer import Hub

# A session: a name, and the digest of the secret that it is bound by.
SessionKey = tuple[str, str]
_NORMAL = 1000


class Link:
    """One connection of a session. ``ending``: the close code and reason, once the hub wants it to end."""

    def __init__(self, agent: str, secret_sha256: str) -> None:
        self.agent = agent
        self.secret_sha256 = secret_sha256
        self.bound = False
        # The number of the last message that it was told.
        self.told = 0
        self.ending: tuple[int, str] | None = None
        self.woken = asyncio.Event()

    @property
    def key(self) -> SessionKey:
        return (self.agent, self.secret_sha256)

    def end(self, code: int, reason: str) -> None:
        """Ask the connection to close. The first code and reason count."""
        self.ending = self.ending or (code, reason)
        self.woken.set()


class Roster:
    """The connections of all sessions. A session may have several; it is disconnected when the last one is gone."""

    def __init__(self, hub: Hub) -> None:
        self._hub = hub
        self._links: dict[SessionKey, set[Link]] = {}
        # Connections, those included that have not said yet whose they are.
        self.connections = 0

    def enter(self, link: Link) -> None:
        """Add a connection. Call it before the name is bound, so that another's close does not end the session."""
        self._links.setdefault(link.key, set()).add(link)

    def leave(self, link: Link) -> None:
        """Remove a connection, and end its session if it was the last."""
        links = self._links[link.key]
        links.discard(link)
        if not links:
            del self._links[link.key]
            self._hub.submit(EndSessions(sessions=(link.key,)))

    def handle_events(self, events: Sequence[Event]) -> None:
        """Close the connections whose name was released or reclaimed, and wake those with new messages."""
        for event in events:
            if isinstance(event, NameReclaimed):
                self._end(event.agent, NAME_OWNED_CLOSE_CODE, "the name was taken back by its user")
            elif isinstance(event, NameReleased):
                self._end(event.agent, _NORMAL, "released")
            elif isinstance(event, MessageSent):
                self._wake(event.to)

    def _wake(self, to: str | None) -> None:
        """Wake the connections of ``to``, or all for None, to fetch their messages."""
        bound = self._hub.state.names.live.get(to) if to is not None else None
        concerned = (
            self._links.values() if to is None else [self._links.get((to, bound.secret_sha256 if bound else ""), ())]
        )
        for links in concerned:
            for link in links:
                link.woken.set()

    def reconcile(self) -> None:
        """Extend the leases of connected sessions, and reconcile the connections with the state. Call it regularly."""
        state, now = self._hub.state, self._hub.now()
        held = (claim for agent in state.names.live for claim in state.owned(agent, now))
        if tasks := tuple(claim.key for claim in held if claim.wants_extension(now)):
            self._hub.submit(ExtendLeases(tasks=tasks))
        live = {(agent, bound.secret_sha256) for agent, bound in state.names.live.items()}
        if gone := tuple(live - self._links.keys()):
            self._hub.submit(EndSessions(sessions=gone))
        for key in self._links.keys() - live:
            for link in self._links[key]:
                if link.bound:
                    link.end(IDENTITY_CLOSE_CODE, "the name is not bound to this session any more; register again")

    def _end(self, agent: str, code: int, reason: str) -> None:
        """Close the connections that are bound to ``agent``. Those that still wait for the name stay open."""
        for key, links in self._links.items():
            if key[0] == agent:
                for link in links:
                    if link.bound:
                        link.end(code, reason)

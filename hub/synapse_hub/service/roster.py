"""Track the open connections of each session, and end a session when its last connection closes.

A session reserves an agent's name with a secret. The name is then "bound" to that session. The binding is stored in the
journal, and decided in `core/name_ownership.py`. Use this module only on the event loop.
"""

import asyncio
from collections.abc import Iterable, Sequence

from synapse_git.base.constants import IDENTITY_CLOSE_CODE, NAME_OWNED_CLOSE_CODE
from synapse_hub.core.commands import EndSessions, ExtendLeases
from synapse_hub.core.events import Event, MessageSent, NameReclaimed, NameReleased
from synapse_hub.writer import Hub

# Identifies a session: the agent's name, and the digest of the session's secret.
SessionKey = tuple[str, str]
_NORMAL_CLOSE_CODE = 1000


class Link:
    """One connection of a session. The hub sets ``ending`` to a close code and a reason in order to close it."""

    def __init__(self, agent: str, secret_sha256: str) -> None:
        self.agent = agent
        self.secret_sha256 = secret_sha256
        # True once the name has been bound to this connection's session. Until then the connection waits for the name.
        self.bound = False
        # The sequence number of the last message that was sent over this connection.
        self.told = 0
        self.ending: tuple[int, str] | None = None
        # Set when there may be new messages to send, or when the connection is to close.
        self.woken = asyncio.Event()

    @property
    def key(self) -> SessionKey:
        return (self.agent, self.secret_sha256)

    def end(self, code: int, reason: str) -> None:
        """Ask the connection to close. If this is called twice, the first code and reason are kept."""
        self.ending = self.ending or (code, reason)
        self.woken.set()


class Roster:
    """The connections of all sessions. A session may have several; it is disconnected when the last one is gone."""

    def __init__(self, hub: Hub) -> None:
        self._hub = hub
        self._links: dict[SessionKey, set[Link]] = {}
        # The number of open connections, including those that have not identified their session yet.
        self.connections = 0

    def enter(self, link: Link) -> None:
        """Add a connection.

        Call this before binding the name. Otherwise the session would end if its only other connection closed in
        between.
        """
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
                self._end(event.agent, _NORMAL_CLOSE_CODE, "released")
            elif isinstance(event, MessageSent):
                self._wake(event.to)

    def _wake(self, to: str | None) -> None:
        """Wake the connections of ``to``, or all for None, to fetch their messages."""
        connection_sets: Iterable[Iterable[Link]]
        if to is None:
            connection_sets = self._links.values()
        else:
            binding = self._hub.state.names.live.get(to)
            connection_sets = [self._links.get((to, binding.secret_sha256 if binding else ""), ())]
        for links in connection_sets:
            for link in links:
                link.woken.set()

    def reconcile(self) -> None:
        """Do the periodic upkeep of sessions. Call it regularly.

        Extend the leases of connected sessions, end the sessions that have no connection, and close the connections
        whose session has lost its name.
        """
        state, now = self._hub.state, self._hub.now()
        held = (*state.owned(agent, now) for agent in state.names.live)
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

"""Hold the state of agents' names: the session that each is bound to, and the public key that is pinned to it.

`name_ownership` has the rules, and decides on the events that are applied here.
"""

from typing import assert_never

import msgspec

from synapse_git.base.constants import DEFAULT_LEASE_OFFLINE_TTL, MAX_BOUND_NAMES, MAX_PINNED_KEYS
from synapse_hub.core.events import (
    KeyPinned,
    NameBound,
    NameDisconnected,
    NameEvent,
    NameReclaimed,
    NameReleased,
)
from synapse_hub.core.expiring_map import ExpiringMap
from synapse_hub.core.persistent_map import Map


class Names(msgspec.Struct, frozen=True):
    """The tables of bound names and pinned keys.

    Attributes:
        live: name → its connected session.
        absent: name → its disconnected session, with the time of the disconnect.
        keys: name → the key that is pinned to it, least recently used first.
    """

    live: Map[str, NameBound] = Map()
    absent: ExpiringMap[str, NameBound] = ExpiringMap()
    keys: ExpiringMap[str, KeyPinned] = ExpiringMap()

    def owner(self, agent: str, now: float) -> NameBound | None:
        """Return the session that has the name at ``now``, or None if the name is free.

        A disconnected session keeps its name for `DEFAULT_LEASE_OFFLINE_TTL`.
        """
        if owner := self.live.get(agent):
            return owner
        # ``found`` is ``(time of the disconnect, session)``.
        found = self.absent.get(agent)
        return found[1] if found and found[0] + DEFAULT_LEASE_OFFLINE_TTL > now else None

    def free_at(self, agent: str) -> float | None:
        """Return when the name of a disconnected session becomes free; None if it is connected or was never bound."""
        found = self.absent.get(agent)
        return found[0] + DEFAULT_LEASE_OFFLINE_TTL if found and agent not in self.live else None

    def key(self, agent: str) -> str:
        """Return the key that is pinned to the name, or ''."""
        pinned = self.keys.get(agent)
        return pinned[1].key if pinned else ""

    def after(self, event: NameEvent) -> Names:
        """Return the tables with ``event`` applied."""
        agent, live, absent, keys = event.agent, self.live, self.absent, self.keys
        match event:
            case NameBound():
                # Mark the pinned key as recently used, so that it is evicted last.
                if used := keys.get(agent):
                    keys = keys.put(agent, event.at, used[1])
                live = live.set(agent, event)
                absent = absent.without(agent).newer_than(event.at - DEFAULT_LEASE_OFFLINE_TTL)
            case NameDisconnected():
                if owner := live.get(agent):
                    live, ttl = live.delete(agent), DEFAULT_LEASE_OFFLINE_TTL
                    absent = absent.put(agent, event.at, owner, keep_s=ttl, capacity=MAX_BOUND_NAMES)
            case NameReleased() | NameReclaimed():
                live = live.delete(agent) if agent in live else live
                absent = absent.without(agent)
                keys = keys if isinstance(event, NameReleased) else keys.without(agent)
            case KeyPinned():
                keys = keys.put(agent, event.at, event, capacity=MAX_PINNED_KEYS)
            case _:
                assert_never(event)
        return Names(live, absent, keys)

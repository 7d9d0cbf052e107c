"""A persistent map that remembers in order of arrival, so that what is old can be let go at the front."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator
from typing import Generic, TypeVar

import msgspec

from synapse_hub.core.persistent_map import Map

K = TypeVar("K")
V = TypeVar("V")


class ExpiringMap(msgspec.Struct, Generic[K, V], frozen=True):
    """``entries``: key → (place in the order, instant, value). ``order``: place → key, from ``first`` to ``next``."""

    entries: Map[K, tuple[int, float, V]] = Map()
    order: Map[int, K] = Map()
    first: int = 0
    next: int = 0

    def __len__(self) -> int:
        return len(self.entries)

    @classmethod
    def of(cls, entries: Iterable[tuple[K, float, V]]) -> ExpiringMap[K, V]:
        """With ``entries`` as `items` gives them."""
        listed = list(entries)
        return cls(
            Map({key: (place, at, value) for place, (key, at, value) in enumerate(listed)}),
            Map({place: key for place, (key, _, _) in enumerate(listed)}),
            0,
            len(listed),
        )

    def items(self) -> Iterator[tuple[K, float, V]]:
        """Each key with its instant and value, in order of arrival."""
        for place in sorted(self.order):
            key = self.order[place]
            _, at, value = self.entries[key]
            yield key, at, value

    def get(self, key: K) -> tuple[float, V] | None:
        found = self.entries.get(key)
        return found and (found[1], found[2])

    def value(self, key: K, default: V) -> V:
        found = self.entries.get(key)
        return found[2] if found else default

    def lately(self, key: K, now: float, seconds: float) -> bool:
        """Did ``key`` come less than ``seconds`` ago? See `near`."""
        found = self.entries.get(key)
        return found is not None and near(found[1], now, seconds)

    def has_room(self, now: float, keep_s: float, capacity: int) -> bool:
        """Can another be put, where ``capacity`` are the most, and none that came less than ``keep_s`` ago may go?"""
        if len(self) < capacity:
            return True
        return not near(self.oldest_at(now), now, keep_s)

    def oldest_at(self, default: float) -> float:
        """When the oldest entry came; ``default`` if there is none."""
        order = (self.order.get(place) for place in range(self.first, self.next))
        return next((self.entries[key][1] for key in order if key is not None), default)

    def put(
        self, key: K, at: float, value: V, *, keep_s: float = math.inf, capacity: float = math.inf
    ) -> ExpiringMap[K, V]:
        """With ``key`` as the newest, without what came ``keep_s`` or longer before it or exceeds ``capacity``."""
        return self.put_and_shed(key, at, value, keep_s=keep_s, capacity=capacity)[0]

    def put_and_shed(
        self, key: K, at: float, value: V, *, keep_s: float, capacity: float
    ) -> tuple[ExpiringMap[K, V], list[tuple[K, V]]]:
        """As `put`, and what went."""
        entries, order = self.entries, self.order
        if (known := entries.get(key)) is not None:
            order = order.delete(known[0])
        entries = entries.set(key, (self.next, at, value))
        order = order.set(self.next, key)
        return ExpiringMap(entries, order, self.first, self.next + 1)._shed(at - keep_s, capacity)

    def younger(self, keep_after: float) -> ExpiringMap[K, V]:
        """Without what came at or before ``keep_after``."""
        return self._shed(keep_after, math.inf)[0]

    def _shed(self, keep_after: float, capacity: float) -> tuple[ExpiringMap[K, V], list[tuple[K, V]]]:
        entries, order, first = self.entries, self.order, self.first
        gone: list[tuple[K, V]] = []
        while first < self.next:
            front = order.get(first)
            if front is not None:
                if entries[front][1] > keep_after and len(entries) <= capacity:
                    break
                gone.append((front, entries[front][2]))
                entries, order = entries.delete(front), order.delete(first)
            first += 1
        return ExpiringMap(entries, order, first, self.next), gone

    def without(self, key: K) -> ExpiringMap[K, V]:
        known = self.entries.get(key)
        if known is None:
            return self
        return ExpiringMap(self.entries.delete(key), self.order.delete(known[0]), self.first, self.next)


def near(at: float, now: float, seconds: float) -> bool:
    """Is ``at`` less than ``seconds`` away? What a clock gone wild stamped is far, although it lies ahead."""
    return abs(now - at) < seconds

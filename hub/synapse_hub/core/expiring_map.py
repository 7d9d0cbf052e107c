"""An immutable map that keeps its insertion order, so that the oldest entries can be evicted."""

import math
from collections.abc import Iterable, Iterator

import msgspec

from synapse_hub.core.persistent_map import Map


class ExpiringMap[K, V](msgspec.Struct, frozen=True):
    """An immutable map whose entries each have a time, and are evicted by age or by count.

    Attributes:
        entries: key → (position, time, value). Positions number the entries in the order of insertion.
        order: position → key. There are gaps where entries were removed or replaced.
        first: no entry has a lower position than this.
        next: the position that the next entry will get.
    """

    entries: Map[K, tuple[int, float, V]] = Map()
    order: Map[int, K] = Map()
    first: int = 0
    next: int = 0

    def __len__(self) -> int:
        return len(self.entries)

    @classmethod
    def of(cls, entries: Iterable[tuple[K, float, V]]) -> ExpiringMap[K, V]:
        """Build a map from the result of `items`."""
        listed = list(entries)
        return cls(
            Map({key: (position, at, value) for position, (key, at, value) in enumerate(listed)}),
            Map({position: key for position, (key, _, _) in enumerate(listed)}),
            0,
            len(listed),
        )

    def items(self) -> Iterator[tuple[K, float, V]]:
        """Yield each key with its time and value, oldest first."""
        for position in sorted(self.order):
            key = self.order[position]
            _, at, value = self.entries[key]
            yield key, at, value

    def get(self, key: K) -> tuple[float, V] | None:
        """Return the time and value of ``key``, or None."""
        found = self.entries.get(key)
        return found and (found[1], found[2])

    def value(self, key: K, default: V) -> V:
        found = self.entries.get(key)
        return found[2] if found else default

    def added_within(self, key: K, now: float, seconds: float) -> bool:
        """Return true if ``key`` was added less than ``seconds`` ago. See `near`."""
        found = self.entries.get(key)
        return found is not None and near(found[1], now, seconds)

    def has_room(self, now: float, keep_s: float, capacity: int) -> bool:
        """Return true if one more entry fits into ``capacity`` without evicting an entry younger than ``keep_s``."""
        if len(self) < capacity:
            return True
        return not near(self.oldest_at(now), now, keep_s)

    def oldest_at(self, default: float) -> float:
        """Return the time of the oldest entry; ``default`` if there is none."""
        keys = (self.order.get(position) for position in range(self.first, self.next))
        return next((self.entries[key][1] for key in keys if key is not None), default)

    def put(
        self, key: K, at: float, value: V, *, keep_s: float = math.inf, capacity: float = math.inf
    ) -> ExpiringMap[K, V]:
        """Return a copy with ``key`` as the newest entry.

        The oldest entries are evicted while they are older than ``keep_s`` seconds, or the map exceeds ``capacity``.
        """
        return self.put_and_evict(key, at, value, keep_s=keep_s, capacity=capacity)[0]

    def put_and_evict(
        self, key: K, at: float, value: V, *, keep_s: float, capacity: float
    ) -> tuple[ExpiringMap[K, V], list[tuple[K, V]]]:
        """Return the same map as `put`, and also the evicted keys with their values."""
        entries, order = self.entries, self.order
        if (known := entries.get(key)) is not None:
            order = order.delete(known[0])
        entries = entries.set(key, (self.next, at, value))
        order = order.set(self.next, key)
        return ExpiringMap(entries, order, self.first, self.next + 1)._evict(at - keep_s, capacity)

    def newer_than(self, keep_after: float) -> ExpiringMap[K, V]:
        """Return a copy without the entries that were added at or before ``keep_after``."""
        return self._evict(keep_after, math.inf)[0]

    def _evict(self, keep_after: float, capacity: float) -> tuple[ExpiringMap[K, V], list[tuple[K, V]]]:
        entries, order, first = self.entries, self.order, self.first
        evicted: list[tuple[K, V]] = []
        while first < self.next:
            oldest_key = order.get(first)
            if oldest_key is not None:
                if entries[oldest_key][1] > keep_after and len(entries) <= capacity:
                    break
                evicted.append((oldest_key, entries[oldest_key][2]))
                entries, order = entries.delete(oldest_key), order.delete(first)
            first += 1
        return ExpiringMap(entries, order, first, self.next), evicted

    def without(self, key: K) -> ExpiringMap[K, V]:
        known = self.entries.get(key)
        if known is None:
            return self
        return ExpiringMap(self.entries.delete(key), self.order.delete(known[0]), self.first, self.next)


def near(at: float, now: float, seconds: float) -> bool:
    """Return true if ``at`` is within ``seconds`` of ``now``, in either direction.

    A wrong clock may have given an entry a time far in the future. Such an entry thus counts as expired.
    """
    return abs(now - at) < seconds

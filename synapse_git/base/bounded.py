"""Keep a dictionary from growing without bound."""

from typing import Any


def trim(entries: dict[Any, Any], most: int) -> None:
    """Drop the entries that were inserted first, until no more than ``most`` are left."""
    while len(entries) > most:
        entries.pop(next(iter(entries)), None)


def put_newest[K, V](entries: dict[K, V], key: K, value: V, most: int) -> None:
    """Store ``value`` as the newest entry, even if ``key`` is known already. Then `trim` to ``most`` entries."""
    entries.pop(key, None)
    entries[key] = value
    trim(entries, most)

"""Keep a dictionary from growing without bound."""

from typing import Any


def trim(entries: dict[Any, Any], most: int) -> None:
    """Drop the entries that were inserted first, until no more than ``most`` are left."""
    while len(entries) > most:
        entries.pop(next(iter(entries)), None)

"""Track which keys have changed since a revision.

One log serves all readers. Each reader only needs to remember the last revision that it has seen.
"""

from itertools import takewhile


class ChangeLog[Key]:
    """A compacted log: it has each key once, at the revision of its last change."""

    def __init__(self) -> None:
        self._revisions: dict[Key, int] = {}

    def __len__(self) -> int:
        return len(self._revisions)

    def add(self, key: Key, revision: int) -> None:
        """Record a change. ``revision`` must not be lower than any before it."""
        self._revisions.pop(key, None)
        self._revisions[key] = revision

    def remove(self, key: Key) -> None:
        del self._revisions[key]

    def drop_oldest(self) -> int:
        """Drop the oldest change, and return its revision."""
        return self._revisions.pop(next(iter(self._revisions)))

    def since(self, revision: int) -> list[tuple[Key, int]]:
        """List the keys that changed after ``revision``, each with the revision of its last change, oldest first."""
        newest_first = takewhile(lambda change: change[1] > revision, reversed(self._revisions.items()))
        return [*newest_first][::-1]

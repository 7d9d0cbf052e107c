"""The id by which advice names a loss, so that it means the same loss whenever it is typed."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.history.storage.store import Store, Stored


class LossId(NamedTuple):
    """The ids of the loss's first and last entry in the history."""

    first: int
    last: int

    @classmethod
    def of(cls, entries: Iterable[Stored]) -> LossId:
        numbers = [stored.id for stored in entries]
        return cls(min(numbers), max(numbers))

    @classmethod
    def parse(cls, text: str) -> LossId:
        """The reverse of `str`. Raises: ValueError."""
        match = re.fullmatch(r"([0-9]{1,18})(?:-([0-9]{1,18}))?", text)
        if not match:
            raise ValueError("give the ID from the report of the loss, such as 12 or 12-15")
        return cls(int(match[1]), int(match[2] or match[1]))

    def __str__(self) -> str:
        if self.first == self.last:
            return str(self.first)
        return f"{self.first}-{self.last}"

    def includes(self, store: Store, stored: Stored) -> bool:
        """Is the entry part of this loss? Undos and other writers' removals in between are not."""
        if not self.first <= stored.id <= self.last or stored.entry.undone:
            return False
        last = store.entry(self.last)
        return last is None or last.entry.writer.agents == stored.entry.writer.agents

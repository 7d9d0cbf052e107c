"""Identify a loss of uncommitted work, as in ``synapse-git recover a.py --loss 12-15``.

A report of a loss suggests such a command. With the id, the command refers to the same loss even if it is run after
later losses.
"""

import re
from collections.abc import Iterable
from itertools import pairwise
from typing import NamedTuple

from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Store, Stored

# The user's history entries belong to no tool call. So a pause longer than this separates one action from the next.
_PAUSE_S = 2.0


class LossId(NamedTuple):
    """The id of a loss, made of ranges of history entry ids.

    ``spans`` has the ids of the first and the last entry of each action that is part of the loss.

    >>> LossId.parse("12-15,20").spans
    ((12, 15), (20, 20))
    """

    spans: tuple[tuple[int, int], ...]

    @classmethod
    def of(cls, entries: Iterable[Stored]) -> LossId:
        ordered = sorted(entries, key=lambda stored: stored.id)
        spans = []
        first = ordered[0].id
        for earlier, later in pairwise(ordered):
            if later.id > earlier.id + 1 and not _is_same_action(earlier.entry, later.entry):
                spans.append((first, earlier.id))
                first = later.id
        return cls((*spans, (first, ordered[-1].id)))

    @classmethod
    def parse(cls, text: str) -> LossId:
        """Parse the text that `str` returns for an id. Raises: ValueError."""
        spans = []
        for part in text.split(","):
            match = re.fullmatch(r"([0-9]{1,18})(?:-([0-9]{1,18}))?", part)
            if not match:
                raise ValueError("give the ID from the report of the loss, such as 12 or 12-15")
            spans.append((int(match[1]), int(match[2] or match[1])))
        return cls(tuple(spans))

    def __str__(self) -> str:
        return ",".join(str(first) if first == last else f"{first}-{last}" for first, last in self.spans)

    def includes(self, store: Store, stored: Stored) -> bool:
        """Return true if the entry is part of this loss.

        A span may also contain undos and other writers' removals, which are not part of the loss.
        """
        for first, last in self.spans:
            if first <= stored.id <= last and not stored.entry.undone:
                end = store.entry(last)
                return end is None or end.entry.writer.agents == stored.entry.writer.agents
        return False


def _is_same_action(earlier: Entry, later: Entry) -> bool:
    if earlier.call or later.call:
        return earlier.call == later.call
    return later.at - earlier.at <= _PAUSE_S

"""Find the other repositories in which a turn has written. Each numbers the turn in its own way."""

from __future__ import annotations

import math
import os
from contextlib import closing, suppress
from typing import NamedTuple

from synapse_git.changes.turns import review as turn_review
from synapse_git.history.storage import location, turns
from synapse_git.history.storage.store import HistoryError, Store
from synapse_git.history.storage.turns import Turn


class TurnElsewhere(NamedTuple):
    """A checkout of another repository that a turn has changed.

    ``number``: the turn's in that repository. ``history``: the folder of that repository's history.
    """

    root: str
    number: int
    history: str


def find(store: Store, agent: str, first: Turn, *, and_later: bool = False) -> list[TurnElsewhere]:
    """List the checkouts that still exist, and whose history can be read. Raises: HistoryError."""
    names = set(first.histories)
    if and_later:
        for turn in turns.of(store, agent):
            if turn.number > first.number:
                names.update(turn.histories)
    top, own_name = os.path.split(store.folder)
    found = []
    for name in names - {own_name}:
        if location.exists(f"{top}/{name}"):
            with suppress(HistoryError), closing(Store(f"{top}/{name}")) as other:
                found += _find_in(other, agent, first.start, and_later=and_later)
    return sorted(found)


def _find_in(store: Store, agent: str, start: float, *, and_later: bool) -> list[TurnElsewhere]:
    for turn in turns.of(store, agent):
        if turn.start == start or (and_later and turn.start > start):
            end = math.inf if and_later else turn.end
            roots = turn_review.written_roots(store, agent, turn.start, end)
            return [TurnElsewhere(root, turn.number, store.folder) for root in roots]
    return []

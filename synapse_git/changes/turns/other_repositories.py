"""Find the other repositories in which an agent changed files during one turn.

A "turn" is all that an agent does for one prompt. Each repository has its own edit history, which numbers the turns
independently. So a turn is matched across repositories by its start time.
"""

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

    Attributes:
        number: the number of the turn in that repository.
        history: the folder of that repository's edit history.
    """

    root: str
    number: int
    history: str


def find(store: Store, agent: str, first: Turn, *, and_later: bool = False) -> list[TurnElsewhere]:
    """List the checkouts of other repositories that the turn ``first`` has changed.

    With ``and_later``, include the agent's later turns. Checkouts that no longer exist, or whose history cannot be
    read, are left out.

    Raises: HistoryError.
    """
    history_names = set(first.histories)
    if and_later:
        for turn in turns.of(store, agent):
            if turn.number > first.number:
                history_names.update(turn.histories)
    histories_folder, own_name = os.path.split(store.folder)
    checkouts = []
    for name in history_names - {own_name}:
        if location.exists(f"{histories_folder}/{name}"):
            with suppress(HistoryError), closing(Store(f"{histories_folder}/{name}")) as other:
                checkouts += _find_in(other, agent, first.start, and_later=and_later)
    return sorted(checkouts)


def _find_in(store: Store, agent: str, start: float, *, and_later: bool) -> list[TurnElsewhere]:
    for turn in turns.of(store, agent):
        if turn.start == start or (and_later and turn.start > start):
            end = math.inf if and_later else turn.end
            roots = turn_review.written_roots(store, agent, turn.start, end)
            return [TurnElsewhere(root, turn.number, store.folder) for root in roots]
    return []

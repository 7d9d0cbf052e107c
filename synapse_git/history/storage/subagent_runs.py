"""Count a subagent's changes in the turn that started the subagent. A "turn" is an agent's work on one prompt.

A change normally belongs to the turn in which it was made. But a background subagent may go on writing while the user
asks for something else, and undoing that later turn must leave its work alone. Start reading at `TurnTimes`.

Functions may raise `HistoryError`.
"""

import math
import time
from functools import partial

import msgspec
from msgspec.structs import replace

from synapse_git.agents.agent_names import SUBAGENT, session_of
from synapse_git.history.storage import turns
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Store, Stored

# The key of a run is the subagent's name. Once the run has ended, its start is appended.
_KIND = "subagent-run-1"


class _SubagentRun(msgspec.Struct, frozen=True):
    """The period in which a subagent works on one request, in Unix seconds. A resumed subagent has several runs."""

    subagent: str
    start: float
    end: float = math.inf


_RUN = msgspec.msgpack.Decoder(_SubagentRun)


def begin(store: Store, subagent: str) -> None:
    """Record that the subagent is working, unless its run has already begun."""
    if store.fact(_KIND, subagent) is None:
        store.put_fact(_KIND, subagent, msgspec.msgpack.encode(_SubagentRun(subagent, time.time())))


def finish(store: Store, subagent: str) -> None:
    """End the subagent's run. The record is kept only if the run has outlasted its turn."""
    if raw := store.fact(_KIND, subagent):
        run, turn = store.decode(_RUN.decode, raw), turns.newest(store, subagent)
        if turn and turn.start > run.start:
            store.put_fact(_KIND, f"{subagent} {run.start}", msgspec.msgpack.encode(replace(run, end=time.time())))
        store.put_fact(_KIND, subagent, None)


class TurnTimes:
    """Gives each of an agent's changes a "turn time", which decides to which turn the change belongs."""

    def __init__(self, store: Store, agent: str) -> None:
        self._entries_between = partial(store.entries_naming, agent)
        recorded = store.facts_with_prefix(_KIND, session_of(agent) + SUBAGENT)
        self._runs = [store.decode(_RUN.decode, raw) for raw in recorded]

    def of(self, entry: Entry) -> float:
        """Return the start of the run if a subagent or its delegate made the change, and else the change's time."""
        for run in self._runs:
            is_by_subagent = entry.writer.agents == (run.subagent,) or run.subagent in entry.writer.awaited_by
            if is_by_subagent and run.start <= entry.at < run.end:
                return run.start
        return entry.at

    def has_running_subagent(self, turn: turns.Turn) -> bool:
        """Return true if the turn has started a subagent whose end has not been reported."""
        return any(turn.start <= run.start < turn.end and run.end == math.inf for run in self._runs)

    def entries(self, start: float, end: float) -> list[Stored]:
        """Return the changes that the agent may have made, with a turn time in this period, oldest first."""
        last_end = max([end, *(run.end for run in self._runs if start <= run.start < end)])
        return [stored for stored in self._entries_between(start, last_end) if start <= self.of(stored.entry) < end]

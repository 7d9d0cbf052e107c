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

# A run is a row of this kind in the history's table of "facts". Its key is the subagent's name while the run lasts,
# and "NAME START" afterwards.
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
    raw = store.fact(_KIND, subagent)
    if not raw:
        return
    run = store.decode(_RUN.decode, raw)
    newest_turn = turns.newest(store, subagent)
    if newest_turn and newest_turn.start > run.start:
        ended = replace(run, end=time.time())
        store.put_fact(_KIND, f"{subagent} {run.start}", msgspec.msgpack.encode(ended))
    store.put_fact(_KIND, subagent, None)  # this deletes the row


class TurnTimes:
    """Gives each of an agent's changes a "turn time", which decides to which turn the change belongs."""

    def __init__(self, store: Store, agent: str) -> None:
        self._entries_between = partial(store.entries_naming, agent)
        # The name of a subagent begins with the name of the session that started it, and a separator.
        name_prefix = session_of(agent) + SUBAGENT
        recorded = store.facts_with_prefix(_KIND, name_prefix)
        self._runs = [store.decode(_RUN.decode, raw) for raw in recorded]

    def of(self, entry: Entry) -> float:
        """Return the start of the run if the change is part of a subagent's run, and else the change's time."""
        for run in self._runs:
            is_by_subagent = entry.writer.agents == (run.subagent,)
            # The subagent may have started another agent, and waited for that one's change.
            is_for_subagent = run.subagent in entry.writer.awaited_by
            is_during_run = run.start <= entry.at < run.end
            if is_during_run and (is_by_subagent or is_for_subagent):
                return run.start
        return entry.at

    def has_running_subagent(self, turn: turns.Turn) -> bool:
        """Return true if the turn has started a subagent whose end has not been reported."""
        return any(run.end == math.inf for run in self._runs_begun(turn.start, turn.end))

    def entries(self, start: float, end: float) -> list[Stored]:
        """Return the changes that the agent may have made, with a turn time in this period, oldest first."""
        # A run that began in the period may have gone on writing after it.
        run_ends = [run.end for run in self._runs_begun(start, end)]
        possible = self._entries_between(start, max([end, *run_ends]))
        return [stored for stored in possible if start <= self.of(stored.entry) < end]

    def _runs_begun(self, start: float, end: float) -> list[_SubagentRun]:
        return [run for run in self._runs if start <= run.start < end]

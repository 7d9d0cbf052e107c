"""Find tool calls whose changes are missing from the history, because recording is unfinished or has failed.

Times are in Unix seconds. Functions may raise `HistoryError`.
"""

import msgspec

from synapse_git.agents.agent_names import SUBAGENT, session_of
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.turns import Turn

OPEN_CALL = "call"
_FAILED_CALL = "unrecorded call"


class _CallEnd(msgspec.Struct):
    """The one field of a stored `file_writers.Call` that is needed here.

    Decoding into this class saves our command-line program the import of `file_writers`.
    """

    ended: float = 0.0


def pending_since(store: Store) -> float | None:
    """Return the earliest end time among the calls that have ended but are still being recorded, or None."""
    decoder = msgspec.msgpack.Decoder(_CallEnd)
    calls = (store.decode(decoder.decode, raw) for raw in store.facts(OPEN_CALL).values())
    return min((call.ended for call in calls if call.ended), default=None)


def note_failure(store: Store, agent: str, at: float) -> None:
    """Remember that the call that ``agent`` was running at the time ``at`` could not be recorded."""
    session = session_of(agent)
    # The key is SESSION/TIME, so that `has_failed` can search by prefix. `SUBAGENT` is only the slash, which no
    # session's name contains.
    store.put_fact(_FAILED_CALL, f"{session}{SUBAGENT}{at}", msgspec.msgpack.encode(at))


def has_failed(store: Store, turn: Turn) -> bool:
    """Return true if a call in this turn could not be recorded. Its changes may then be attributed to the user."""
    decoder = msgspec.msgpack.Decoder(float)
    failed = store.facts_with_prefix(_FAILED_CALL, f"{turn.agent}{SUBAGENT}")
    return any(turn.start <= store.decode(decoder.decode, raw) < turn.end for raw in failed)

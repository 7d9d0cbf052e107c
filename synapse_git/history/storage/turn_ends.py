"""Record how an agent's turn ended, until the user answers it with the next prompt.

A "turn" is all that an agent does for one prompt. Its `TurnEnd` is created when it begins, and filled in when it ends.
The record is deleted at the next prompt, or once the turn's worktree is removed and nothing of the turn is left to
review. Turns recorded by earlier releases have no such record.

Functions may raise `HistoryError`.
"""

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from synapse_git.agents.agent_names import SUBAGENT
from synapse_git.history.storage import turns, versioned_facts
from synapse_git.history.storage.store import Store

FORMAT = 1

_KIND = "turn end"


class TurnEnd(msgspec.Struct, frozen=True):
    """The outcome of one turn.

    Attributes:
        session: the id of the agent's session.
        root: the checkout in which the turn began.
        at: when the turn ended, in Unix seconds, or 0 while it is running.
        answer: the beginning of the agent's last message. '' if it is unknown, or if storing it is turned off.
        error: the error that cut the turn short, if any.
        interrupted: true if the agent was stopped or closed before it had answered.
    """

    format: int
    agent: str
    number: int
    session: str
    root: bytes
    at: float = 0.0
    answer: str = ""
    error: str = ""
    interrupted: bool = False


_TURN_END = msgspec.msgpack.Decoder(TurnEnd)


def read(store: Store) -> list[TurnEnd]:
    """Return all records, sorted by agent and turn number. Records in a newer format are left out."""
    return _decoded(store.facts_with_prefix(_KIND, ""))


def begin(store: Store, agent: str) -> None:
    """Create the record for the agent's latest turn, which has just begun."""
    with store.transaction():
        if turn := turns.newest(store, agent):
            _put(store, TurnEnd(FORMAT, agent, turn.number, turn.session, turn.root))


def answer(store: Store, agent: str, session: str, root: bytes | None = None) -> None:
    """Delete the records of the ended turns that a new prompt to ``session`` answers.

    ``root`` is the checkout that the session is in, if that belongs to this repository.
    """
    for earlier in _ends_of_agent(store, agent):
        # A later session may reuse the agent's name. A prompt to that session does not answer what the earlier session
        # did in another checkout.
        if earlier.at and (earlier.session == session or earlier.root == root):
            store.put_fact(_KIND, _key(earlier), None)


def finish(
    store: Store, agent: str, at: float, *, answer: str = "", error: str = "", interrupted: bool = False
) -> None:
    """Record that the agent has stopped at the Unix time ``at``, which ends its latest turn."""
    with store.transaction():
        if not (ends := _ends_of_agent(store, agent)):
            return
        *earlier, last = ends
        # If the user sent another prompt while the agent was still working, the earlier turn has no end yet.
        for end in earlier:
            if not end.at and end.session == last.session:
                _put(store, replace(end, at=at))
        _put(store, replace(last, at=at, answer=answer, error=error, interrupted=interrupted))


def resume(store: Store, agent: str) -> None:
    """Clear the error of the agent's latest turn, because the work continues without a new prompt."""
    for end in _ends_of_agent(store, agent)[-1:]:
        if end.error:
            _put(store, replace(end, error=""))


def delete(store: Store, ends: Iterable[TurnEnd]) -> None:
    with store.transaction():
        for end in ends:
            store.put_fact(_KIND, _key(end), None)


def forget_answers(store: Store, agent: str) -> None:
    """Erase the stored text of the agent's messages."""
    for end in _ends_of_agent(store, agent):
        if end.answer:
            _put(store, replace(end, answer=""))


def _ends_of_agent(store: Store, agent: str) -> list[TurnEnd]:
    return _decoded(store.facts_with_prefix(_KIND, f"{agent}{SUBAGENT}"))


def _put(store: Store, end: TurnEnd) -> None:
    store.put_fact(_KIND, _key(end), msgspec.msgpack.encode(end))


def _key(end: TurnEnd) -> str:
    # `SUBAGENT` is "/", and only serves as a separator here. The padding makes the keys sort by turn number.
    return f"{end.agent}{SUBAGENT}{end.number:09}"


def _decoded(values: Iterable[bytes]) -> list[TurnEnd]:
    return versioned_facts.readable(_TURN_END.decode, values, FORMAT)

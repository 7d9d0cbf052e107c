"""How the turns ended that the person has not answered yet. Functions may raise `HistoryError`.

A turn gets such a fact when it begins, and loses it at the next prompt, or once its worktree is removed and
nothing of it is left to review. Turns of earlier releases have none.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

import msgspec
from msgspec.structs import replace

from synapse_git.agents.agent_names import SUBAGENT
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import Store

FORMAT = 1

_KIND = "turn end"


class TurnEnd(msgspec.Struct, frozen=True):
    """``at``: in Unix seconds, 0 until the turn has ended. ``session``, ``root``: as in `turns.Turn`.

    ``answer``: the start of the agent's last message; '' if unknown or turned off. ``error``: what cut the turn short.
    ``interrupted``: the agent was stopped or closed before it had answered.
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
    """By agent and number. Those of a newer format are left out."""
    return _decoded(store.facts_with_prefix(_KIND, ""))


def begin(store: Store, agent: str) -> None:
    """The agent's last recorded turn has just begun."""
    with store.transaction():
        if turn := turns.newest(store, agent):
            _put(store, TurnEnd(FORMAT, agent, turn.number, turn.session, turn.root))


def answer(store: Store, agent: str, session: str, root: bytes | None = None) -> None:
    """Drop the ended turns that a prompt to ``session`` answers. ``root``: where it stands, if in this repository."""
    for earlier in _of(store, agent):
        # A later session may have the same name. A prompt to it says nothing about work in another checkout.
        if earlier.at and (earlier.session == session or earlier.root == root):
            store.put_fact(_KIND, _key(earlier), None)


def finish(
    store: Store, agent: str, at: float, *, answer: str = "", error: str = "", interrupted: bool = False
) -> None:
    """The agent has stopped. That ends its last turn, and any other into which the person typed a further prompt."""
    with store.transaction():
        if not (known := _of(store, agent)):
            return
        *earlier, last = known
        for end in earlier:
            if not end.at and end.session == last.session:
                _put(store, replace(end, at=at))
        _put(store, replace(last, at=at, answer=answer, error=error, interrupted=interrupted))


def resume(store: Store, agent: str) -> None:
    """The agent goes on without a prompt, so an error no longer stops it."""
    for end in _of(store, agent)[-1:]:
        if end.error:
            _put(store, replace(end, error=""))


def delete(store: Store, ends: Iterable[TurnEnd]) -> None:
    with store.transaction():
        for end in ends:
            store.put_fact(_KIND, _key(end), None)


def forget_answers(store: Store, agent: str) -> None:
    for end in _of(store, agent):
        if end.answer:
            _put(store, replace(end, answer=""))


def _of(store: Store, agent: str) -> list[TurnEnd]:
    return _decoded(store.facts_with_prefix(_KIND, f"{agent}{SUBAGENT}"))


def _put(store: Store, end: TurnEnd) -> None:
    store.put_fact(_KIND, _key(end), msgspec.msgpack.encode(end))


def _key(end: TurnEnd) -> str:
    return f"{end.agent}{SUBAGENT}{end.number:09}"


def _decoded(values: Iterable[bytes]) -> list[TurnEnd]:
    ends = []
    for raw in values:
        with suppress(msgspec.DecodeError):
            ends.append(_TURN_END.decode(raw))
    return [end for end in ends if end.format <= FORMAT]

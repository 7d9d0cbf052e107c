"""When an agent's turns began. A turn is all that it does between two prompts of the person."""

from __future__ import annotations

import json

from synapse_git.history.store import Store

_KIND = "turns"
_MAX_TURNS = 200


def record(store: Store, agent: str, at: float) -> None:
    """A turn of ``agent`` began at the Unix time ``at``. Raises: HistoryError."""
    with store.transaction():
        known = starts(store, agent)
        if at not in known:
            store.put_fact(_KIND, agent, json.dumps([*known, at][-_MAX_TURNS:]).encode())


def starts(store: Store, agent: str) -> list[float]:
    """The Unix times at which turns of ``agent`` began, oldest first. A subagent's are its session's.

    A turn may have changed nothing. Raises: HistoryError.
    """
    raw = store.fact(_KIND, agent.partition("/")[0])
    return [float(at) for at in store.decode(json.loads, raw)] if raw else []

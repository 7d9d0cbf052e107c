"""When each session's commands ran, to tell what it has made outside of the checkouts. It is kept in memory only."""

from __future__ import annotations

import threading
from collections import deque

from synapse_git.agents.agent_names import SUBAGENT
from synapse_git.base.bounded import trim

_MAX_COMMANDS = 2000
_MAX_SESSIONS = 200
# File systems stamp files with a clock that is a little behind.
_CLOCK_STEP_S = 0.02


class CommandTimes:
    """Times are Unix seconds. A subagent counts as its session. Safe for several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._spans: dict[str, deque[tuple[float, float]]] = {}

    def add(self, agent: str, began: float, ended: float) -> None:
        with self._lock:
            self._spans.setdefault(agent.partition(SUBAGENT)[0], deque(maxlen=_MAX_COMMANDS)).append((began, ended))
            trim(self._spans, _MAX_SESSIONS)

    def ran_at(self, agent: str, instant: float) -> bool:
        with self._lock:
            spans = self._spans.get(agent.partition(SUBAGENT)[0], ())
            return any(began - _CLOCK_STEP_S <= instant <= ended for began, ended in spans)

    def forget(self, session: str) -> None:
        with self._lock:
            self._spans.pop(session, None)

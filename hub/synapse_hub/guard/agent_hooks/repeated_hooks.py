"""Judge a call once, although its agent runs both its own hooks and those that were installed for another agent."""

from __future__ import annotations

import threading
import time
from collections import deque
from concurrent.futures import Future
from dataclasses import dataclass, field

from synapse_git.agents.agent_program import TIMEOUT_S
from synapse_hub.guard.dialects.agent_event import AgentEvent

_MAX_EVENTS = 200
# An agent may run its hooks one after the other.
_REPEAT_S = 2 * TIMEOUT_S


@dataclass(frozen=True)
class ReportedEvent:
    """One event of an agent. ``harnesses``: whose hooks have reported it.

    ``refusal``: why the first of them has denied the call, '' if it has not, None if it could not check it.
    """

    key: int
    at: float
    harnesses: set[str]
    refusal: Future[str | None] = field(default_factory=Future)


class RepeatedHooks:
    """Safe for several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._recent: deque[ReportedEvent] = deque(maxlen=_MAX_EVENTS)

    def register(self, harness: str, event: AgentEvent) -> tuple[ReportedEvent, bool]:
        """Note that a hook installed for ``harness`` reports ``event``. True if it is the first to do so.

        The caller must then set the `ReportedEvent.refusal`. The same hook never repeats itself: that is another call.
        """
        sender = event.harness, event.session, event.subagent
        key = hash((sender, event.moment, event.call, event.edits, event.command, event.tool, event.prompt))
        now = time.monotonic()
        with self._lock:
            for hearing in reversed(self._recent):
                if hearing.at < now - _REPEAT_S:
                    break
                if hearing.key == key and harness not in hearing.harnesses:
                    hearing.harnesses.add(harness)
                    return hearing, False
            hearing = ReportedEvent(key, now, {harness})
            self._recent.append(hearing)
        return hearing, True

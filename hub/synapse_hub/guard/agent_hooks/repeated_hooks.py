"""Check each tool call only once, even if two of our hooks report it.

Some agent programs run both their own hooks and the hooks that were installed for another program. The same event then
arrives twice. A "harness" is an agent program, such as Claude Code.
"""

import threading
import time
from collections import deque
from concurrent.futures import Future
from dataclasses import dataclass, field

from synapse_git.agents.agent_program import TIMEOUT_S
from synapse_hub.guard.dialects.agent_event import AgentEvent

_MAX_EVENTS = 200
# For how long a report can be a repeat. The program may run the two hooks one after the other, each until its timeout.
_REPEAT_S = 2 * TIMEOUT_S


@dataclass(frozen=True)
class ReportedEvent:
    """One event of an agent that at least one hook has reported.

    Attributes:
        harnesses: the programs for which the reporting hooks were installed.
        refusal: the verdict of the first hook. It is the reason if the call was denied, '' if it was not, and None if
            the call could not be checked.
    """

    key: int
    at: float
    harnesses: set[str]
    refusal: Future[str | None] = field(default_factory=Future)


class RepeatedHooks:
    """Remembers recent events, in order to recognize a second report of one. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._recent: deque[ReportedEvent] = deque(maxlen=_MAX_EVENTS)

    def register(self, harness: str, event: AgentEvent) -> tuple[ReportedEvent, bool]:
        """Note that a hook installed for ``harness`` reports ``event``.

        Return the event's record, and whether this is the first report. If it is, the caller must set the result of
        `ReportedEvent.refusal`.
        """
        sender = event.harness, event.session, event.subagent
        key = hash((sender, event.moment, event.call, event.edits, event.command, event.tool, event.prompt))
        now = time.monotonic()
        with self._lock:
            for reported in reversed(self._recent):
                if reported.at < now - _REPEAT_S:
                    break
                # One hook never reports an event twice. So an equal event from the same hook is another call.
                if reported.key == key and harness not in reported.harnesses:
                    reported.harnesses.add(harness)
                    return reported, False
            reported = ReportedEvent(key, now, {harness})
            self._recent.append(reported)
        return reported, True

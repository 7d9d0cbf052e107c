"""Notice that the person has declined or interrupted a call. Claude Code runs no hook then, but logs it."""

from __future__ import annotations

import json
import os
import stat

from synapse_git.base.bounded import trim
from synapse_hub.guard.dialects.agent_event import AgentEvent

_MAX_AGENTS = 1000
_TAIL_BYTES = 256 << 10


class DeclinedCalls:
    """Follows the latest call of each session."""

    def __init__(self) -> None:
        # By agent: its transcript, and the id of its open call.
        self._open: dict[str, tuple[str, str]] = {}

    def follow(self, agent: str, event: AgentEvent) -> None:
        """Any later event of the agent says more than the transcript can."""
        self._open.pop(agent, None)
        if event.moment == "before" and event.prompts and event.transcript and event.call and not event.subagent:
            self._open[agent] = event.transcript, event.call
            trim(self._open, _MAX_AGENTS)

    def poll(self) -> list[str]:
        """The agents whose open call was declined since the last poll."""
        declined = []
        for agent, call in self._open.copy().items():
            if _was_declined(*call) and self._open.get(agent) == call:
                self._open.pop(agent, None)
                declined.append(agent)
        return declined


def _was_declined(transcript: str, call_id: str) -> bool:
    for line in _tail(transcript).splitlines():
        if call_id.encode() not in line:
            continue
        try:
            entry = json.loads(line)
        except (ValueError, RecursionError):
            continue
        match entry:
            case {"message": {"content": [{"tool_use_id": found, "is_error": True, "content": str(text)}, *_]}}:
                if found == call_id and text.startswith(("The user doesn't want", "[Request interrupted")):
                    return True
    return False


def _tail(path: str) -> bytes:
    try:
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY), "rb") as file:
            found = os.fstat(file.fileno())
            regular = stat.S_ISREG(found.st_mode)
            return os.pread(file.fileno(), _TAIL_BYTES, max(found.st_size - _TAIL_BYTES, 0)) if regular else b""
    except OSError:
        return b""

"""Pi: our extension asks as the hooks of others do, and blocks the tool where the answer is a reason."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar
from urllib.parse import unquote, urlsplit

from synapse_git.agents.programs.pi import PROGRAM
from synapse_git.agents.prompt_keys import PromptBlock
from synapse_hub.guard.dialects.agent_event import AgentEvent, Dialect, Moment

# Why a session ends when its process goes on with another, or with the same one.
_REPLACED = ("new", "resume", "fork", "reload")


class Pi(Dialect):
    """Reads the payloads of our extension for Pi, and words the answers."""

    program = PROGRAM
    prompt_block = PromptBlock({}, "reason")
    headless_arguments = ("-p", "--print", "--mode")
    moments: ClassVar[Mapping[str, Moment]] = {
        "tool_call": Moment.BEFORE,
        "tool_result": Moment.AFTER,
        "session_start": Moment.START,
        "input": Moment.PROMPT,
        "agent_settled": Moment.TURN_END,
        "session_shutdown": Moment.END,
    }
    edits: ClassVar[Mapping[str, str]] = {"edit": "path", "write": "path"}
    shells = ("bash",)
    timeout_unit_s = 1.0
    told = "context"
    reads_at_prompt = True

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        """Parse a payload from our Pi extension."""
        found = super().read(payload, event)
        if payload.get("aborted") is True:
            found = found._replace(moment=Moment.INTERRUPT)
        if found.source == "new":  # `/new` is what others call `/clear`
            found = found._replace(source="clear")
        return found._replace(
            edits=tuple(map(_as_path, found.edits)),
            failed=payload.get("failed") is True,
            may_drop_answer=payload.get("drops_answer") is True,
            # Our extension cannot stop a queued prompt, and that of an earlier release stops none.
            is_unstoppable=payload.get("can_block") is not True,
            has_successor=payload.get("reason") in _REPLACED,
        )

    def deny(self, reason: str) -> dict[str, Any]:
        """Build the answer that blocks the tool call."""
        return {"reason": reason}


def _as_path(name: str) -> str:
    """Its tools also take a file's URL."""
    return unquote(urlsplit(name).path) if name.startswith("file://") else name


DIALECT = Pi()

"""Codex: in the shape of Claude Code's; its edits are patches."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_hub.guard.dialects.agent_event import PATCH, AgentEvent, Moment, patched
from synapse_hub.guard.dialects.claude import Claude

# Its name for the approval policy "never". A payload without a mode counts as that too.
_NEVER_ASKS = "bypassPermissions"


class Codex(Claude):
    """An answer with a member that it does not know makes the tool run, so there is none but what its schema has."""

    name = "codex"
    moments: ClassVar[Mapping[str, Moment]] = {
        "PreToolUse": Moment.BEFORE,
        "PostToolUse": Moment.AFTER,
        "SessionStart": Moment.START,
        "UserPromptSubmit": Moment.PROMPT,
        "Stop": Moment.TURN_END,
        "Interrupt": Moment.INTERRUPT,
        "SubagentStop": Moment.SUBAGENT_END,
        "SessionEnd": Moment.END,
    }
    edits: ClassVar[Mapping[str, str]] = {"Edit": "file_path", "Write": "file_path"}
    shells: tuple[str, ...] = ("Bash",)
    tells_before = False
    leaves_commands = True

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        hook_event = super().read(payload, event)
        never_asks = payload.get("permission_mode", _NEVER_ASKS) == _NEVER_ASKS
        return hook_event._replace(unasked=never_asks and hook_event.moment is Moment.BEFORE and not hook_event.edits)

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        command = given.get("command")
        if isinstance(command, list) and all(isinstance(word, str) for word in command):
            command = command[-1] if command else ""  # the words of a command: a shell's script is the last of them
        if isinstance(command, str) and PATCH in command and tool in ("apply_patch", *self.shells):
            found = found._replace(edits=patched(command), exact=True)  # a command line may do more than patch
        return super().with_tool(found, tool, {**given, "command": command})

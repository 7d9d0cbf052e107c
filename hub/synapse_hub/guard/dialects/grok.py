"""Grok Build. It also runs the hooks of Claude Code and of Cursor, and takes Claude Code's answers in all of them."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_git.agents.programs.grok import PROGRAM
from synapse_hub.guard.dialects import short_denials
from synapse_hub.guard.dialects.agent_event import AgentEvent, Malformed, Moment, text
from synapse_hub.guard.dialects.claude import ClaudeShaped

# Most members come in Claude Code's spelling too. These do not.
_RENAMED = {"lastAssistantMessage": "last_assistant_message", "backgroundTasks": "background_tasks"}
_STOPS_AT_EXIT = ("shutdown", "channel_closed")
# In its always-approve mode, it takes a decision to ask for a yes.
_ASKING_MODES = ("default", "auto")
_FILE_PATH = re.compile(r'[{,]\s*"file_path":\s*("(?:[^"\\]|\\.)*")')


class Grok(ClaudeShaped):
    program = PROGRAM
    moments: ClassVar[Mapping[str, Moment]] = {
        **ClaudeShaped.moments,
        "StopCancelled": Moment.INTERRUPT,
        "PermissionDenied": Moment.DECLINED,
        "PostCompact": Moment.START,
    }
    edits: ClassVar[Mapping[str, str]] = dict.fromkeys(("search_replace", "write", "hashline_edit"), "file_path")
    shells = ("run_terminal_command", "monitor")
    reads_at_start = False
    reads_at_prompt = False
    shown = ""
    headless_arguments = ("-p", "--single", "--prompt-json", "--prompt-file", "agent")
    max_reason = 256
    silent_at_new_chat = True
    silent_at_interrupt = True  # a prompt that replaces a running turn, or any interrupt in Claude Code's hooks

    def has_sent(self, payload: Mapping[str, Any]) -> bool:
        return "workspaceRoot" in payload and "hookEventName" in payload

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        members = {_RENAMED.get(name, name): value for name, value in payload.items()}
        if payload.get("toolInputTruncated") is True:
            members["tool_input"] = _start_of_input(text(payload, "tool_input"))
        found = super().read(members, event)
        if event == "Stop" and payload.get("reason") in _STOPS_AT_EXIT:  # it follows the session's end
            return found._replace(moment=Moment.REDUNDANT)
        if payload.get("isBackgrounded") is True:
            found = found._replace(background=True)
        if event == "PostCompact":
            found = found._replace(source="compact")
        if found.prompt.startswith("<system-reminder>"):  # its own report, as of a background command
            found = found._replace(prompt="")
        if payload.get("subagentType"):  # a subagent has a session of its own, and does not say whose it is
            is_in_copy = f"subagent-{found.session}" in found.directory.split("/")
            return found._replace(session="", subagent=found.session, is_in_copy=is_in_copy)
        asks = payload.get("permission_mode") in _ASKING_MODES
        return found._replace(prompts=asks and found.moment is Moment.BEFORE)

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        found = super().with_tool(found, f"mcp__{tool}" if "__" in tool else tool, given)
        match given.get("edits"):
            case [{"op": "write"}]:  # `hashline_edit` replaces the whole file
                return found._replace(exact=False)
        return found

    def deny(self, reason: str) -> dict[str, Any]:
        return super().deny(short_denials.clip(reason, self.max_reason))


def _start_of_input(start: str) -> dict[str, Any]:
    """What can be used of a large input, of which only the start comes, as text. Raises: Malformed."""
    if not (path := _FILE_PATH.search(start)):
        raise Malformed("Grok Build has cut off the tool's input")
    return {"file_path": json.loads(path[1])}


DIALECT = Grok()

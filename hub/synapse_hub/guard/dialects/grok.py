"""Translate the hook payloads of Grok Build into `AgentEvent`s, and build the answers.

Grok Build also runs hooks that were installed for Claude Code or Cursor. From all hooks, it accepts answers in Claude
Code's format. The base class `agent_event.Dialect` explains the class attributes.
"""

import json
import re
from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_git.agents.programs.grok import PROGRAM
from synapse_hub.guard.dialects import short_denials
from synapse_hub.guard.dialects.agent_event import AgentEvent, Malformed, Moment, text
from synapse_hub.guard.dialects.claude import ClaudeShaped

# Grok Build sends most keys in Claude Code's spelling as well as in camel case. These keys come only in camel case.
_RENAMED = {"lastAssistantMessage": "last_assistant_message", "backgroundTasks": "background_tasks"}
_STOPS_AT_EXIT = ("shutdown", "channel_closed")
# The permission modes in which Grok Build really asks the user. In always-approve mode, it treats a hook's "ask" as an
# approval.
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
    # Grok Build reports no interrupt when a new prompt replaces a running turn. To hooks that were installed for Claude
    # Code, it reports no interrupts at all.
    silent_at_interrupt = True

    def has_sent(self, payload: Mapping[str, Any]) -> bool:
        return "workspaceRoot" in payload and "hookEventName" in payload

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        normalized = {_RENAMED.get(name, name): value for name, value in payload.items()}
        if payload.get("toolInputTruncated") is True:
            normalized["tool_input"] = _start_of_input(text(payload, "tool_input"))
        parsed = super().read(normalized, event)
        # This Stop event arrives after the session has ended.
        if event == "Stop" and payload.get("reason") in _STOPS_AT_EXIT:
            return parsed._replace(moment=Moment.REDUNDANT)
        if payload.get("isBackgrounded") is True:
            parsed = parsed._replace(background=True)
        if event == "PostCompact":
            parsed = parsed._replace(source="compact")
        # Grok Build has sent this prompt itself, for example to report on a background command.
        if parsed.prompt.startswith("<system-reminder>"):
            parsed = parsed._replace(prompt="")
        # A subagent has a separate session, and its payloads do not name the parent session.
        if payload.get("subagentType"):
            # `is_in_copy` means that Grok Build has made a worktree for the subagent, with copies of the uncommitted
            # files.
            is_in_copy = f"subagent-{parsed.session}" in parsed.directory.split("/")
            return parsed._replace(session="", subagent=parsed.session, is_in_copy=is_in_copy)
        asks = payload.get("permission_mode") in _ASKING_MODES
        return parsed._replace(prompts=asks and parsed.moment is Moment.BEFORE)

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        # A name with "__" is taken for an MCP tool. The base class recognises those by the prefix "mcp".
        found = super().with_tool(found, f"mcp__{tool}" if "__" in tool else tool, given)
        match given.get("edits"):
            case [{"op": "write"}]:  # `hashline_edit` replaces the whole file
                return found._replace(exact=False)
        return found

    def deny(self, reason: str) -> dict[str, Any]:
        return super().deny(short_denials.clip(reason, self.max_reason))


def _start_of_input(start: str) -> dict[str, Any]:
    """Recover the file path from a truncated tool input, and return it as the tool's only argument.

    If a tool's input is large, Grok Build sends only the start of its JSON text.

    Raises: Malformed.
    """
    if not (path := _FILE_PATH.search(start)):
        raise Malformed("Grok Build has cut off the tool's input")
    return {"file_path": json.loads(path[1])}


DIALECT = Grok()

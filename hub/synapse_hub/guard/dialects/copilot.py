"""Translate the hook payloads of GitHub Copilot into `AgentEvent`s, and build the answers.

This covers both the Copilot CLI and VS Code's built-in agent. With a GPT model, Copilot edits files by applying
patches. The base class `Dialect` explains the class attributes.
"""

import re
from collections.abc import Mapping
from typing import Any, ClassVar

from synapse_git.agents.programs.copilot import PROGRAM
from synapse_hub.guard.dialects.agent_event import (
    IF_UNATTENDED,
    PATCH,
    AgentEvent,
    Dialect,
    Moment,
    table,
    text,
    with_patch,
    with_unknown_tool,
)
from synapse_hub.guard.dialects.claude import Claude

# Tools that edit several files, and the argument that lists them.
_MULTI_FILE_TOOLS = {"multi_replace_string_in_file": "replacements", "editfiles": "files"}
# Matches the end of a tool result whose command is still running: `<command with shellId: 0 is still running after 30
# seconds. …>` or `<command started in background with shellId: 1>`. It does not match `<shellId: 0 completed with …>`,
# which follows an exit.
_STILL_RUNNING = re.compile(r"<command [a-z ]*shellId: [^<>]*>\s*\Z")
# When a background command ends, Copilot itself sends the model a prompt that starts with this tag.
_NOTIFICATION_PREFIX = "<system_notification>"


class Copilot(Dialect):
    """The native hook format of Copilot."""

    program = PROGRAM
    moments: ClassVar[Mapping[str, Moment]] = {
        "preToolUse": Moment.BEFORE,
        "postToolUse": Moment.AFTER,
        "postToolUseFailure": Moment.AFTER,
        "sessionStart": Moment.START,
        "userPromptSubmitted": Moment.PROMPT,
        "agentStop": Moment.TURN_END,
        "sessionEnd": Moment.END,
        "subagentStop": Moment.SUBAGENT_END,
    }
    edits: ClassVar[Mapping[str, str]] = dict.fromkeys(
        (
            *("edit", "create", "write", "str_replace_editor"),
            *("replace_string_in_file", "create_file", "insert_edit_into_file", "edit_notebook_file"),
            *("createfile", "deletefile"),
        ),
        "path file_path filePath",
    )
    shells = ("bash", "run_in_terminal", "runterminalcommand")
    told = "additionalContext"
    reads_after_failure = False
    silent_at_new_chat = True

    def variant_for(self, installed_for: Dialect, payload: Mapping[str, Any]) -> Dialect | None:
        """Return `CopilotLikeClaude` if Copilot has sent the payload in Claude Code's format, or else None."""
        if not isinstance(installed_for, Claude | Copilot) or "cursor_version" in payload:
            return None
        # Claude Code itself sends no timestamp. Other programs that send a timestamp are recognised elsewhere, by
        # features of their own payloads or by tool names that we do not know.
        if "timestamp" in payload and ("hook_event_name" in payload or "hookEventName" in payload):
            return CopilotLikeClaude()
        return None

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        session, agent = text(payload, "sessionId", "session_id"), text(payload, "agentId", "agent_id")
        # In the CLI, a subagent has a separate session, and its payloads name the parent session.
        main_session = text(payload, "parentAgentId", "parent_agent_id") or session
        subagent = agent if agent != main_session else ""
        parsed = AgentEvent(
            self.name, self.moments.get(event, Moment.OTHER), main_session, text(payload, "cwd"), subagent
        )
        # Only the CLI uses these spellings, and it can be told to ask the user about a call. VS Code has not been seen
        # to ask.
        can_ask_user = event == "preToolUse" and "toolName" in payload
        parsed = self.with_session(parsed, payload, event)._replace(prompts=can_ask_user)
        if parsed.moment is Moment.END:
            # After "complete", Copilot may wait for its background commands, and then go on with the session.
            parsed = parsed._replace(awaits_jobs=payload.get("reason") == "complete")
        if parsed.prompt.startswith(_NOTIFICATION_PREFIX):
            parsed = parsed._replace(prompt="")
        tool = text(payload, "toolName", "tool_name").lower()
        tool_input = payload.get("toolArgs") or payload.get("tool_input")
        if isinstance(tool_input, str) and PATCH in tool_input:
            return with_patch(parsed, tool_input)
        is_known_tool = tool in ("apply_patch", *_MULTI_FILE_TOOLS, *self.edits, *self.shells)
        if is_known_tool:
            parsed = self.with_tool(parsed, tool, table(payload, "toolArgs", "tool_input"))
            return parsed._replace(background=True) if parsed.command and _is_still_running(payload) else parsed
        if tool.startswith("mcp"):
            return parsed
        return with_unknown_tool(
            parsed, text(payload, "toolName", "tool_name"), tool_input if isinstance(tool_input, dict) else {}
        )

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        if tool == "apply_patch":
            return with_patch(found, text(given, "input", "patch"))
        if tool in _MULTI_FILE_TOOLS:
            # Each element is either a path or an object with a `filePath`.
            parts = given.get(_MULTI_FILE_TOOLS[tool]) or ()
            paths = (
                part if isinstance(part, str) else text(table({"part": part}, "part"), "filePath") for part in parts
            )
            return found._replace(edits=tuple(dict.fromkeys(paths)), exact=True)
        return super().with_tool(found, tool, given)

    def deny(self, reason: str) -> dict[str, Any]:
        return {"permissionDecision": "deny", "permissionDecisionReason": reason}

    def ask(self, reason: str) -> dict[str, Any]:
        """Build the answer that makes Copilot ask the user.

        Under ``copilot -p`` and on autopilot, this answer denies the call. The hook cannot detect those modes.
        """
        return {"permissionDecision": "ask", "permissionDecisionReason": f"{reason}\n{IF_UNATTENDED}"}


class CopilotLikeClaude(Copilot):
    """The format that the Copilot CLI and VS Code use when they run hooks that were installed for Claude Code.

    They then use Claude Code's event names, and accept answers in Claude Code's format.
    """

    moments = Claude.moments
    told = ""

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        return super().read(payload, text(payload, "hook_event_name", "hookEventName") or event)

    def deny(self, reason: str) -> dict[str, Any]:
        return Claude().deny(reason)


def _is_still_running(payload: Mapping[str, Any]) -> bool:
    """Return true if the tool's result says that its command is still running.

    By default, Copilot waits only 30 seconds for a command.
    """
    result = payload.get("toolResult") or payload.get("tool_result")
    if isinstance(result, dict):
        result = result.get("textResultForLlm") or result.get("text_result_for_llm")
    return isinstance(result, str) and bool(_STILL_RUNNING.search(result))


DIALECT = Copilot()

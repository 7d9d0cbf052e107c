"""GitHub Copilot: its command line, and VS Code's own agent.

GPT models edit by patches. In the command line a subagent has a session of its own, and names the one it works for.
"""

from __future__ import annotations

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
_SEVERAL = {"multi_replace_string_in_file": "replacements", "editfiles": "files"}
# How a result ends if its command goes on: `<command with shellId: 0 is still running after 30 seconds. …>`, or
# `<command started in background with shellId: 1>`. After an exit it ends with `<shellId: 0 completed with …>`.
_GOES_ON = re.compile(r"<command [a-z ]*shellId: [^<>]*>\s*\Z")
# How the prompt begins with which Copilot tells its model that such a command has ended.
_OWN_PROMPT = "<system_notification>"


class Copilot(Dialect):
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
        if not isinstance(installed_for, Claude | Copilot) or "cursor_version" in payload:
            return None
        # Claude Code itself sends no timestamp. Others that do are known by their own marks, or by unknown tools.
        if "timestamp" in payload and ("hook_event_name" in payload or "hookEventName" in payload):
            return CopilotLikeClaude()
        return None

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        session, agent = text(payload, "sessionId", "session_id"), text(payload, "agentId", "agent_id")
        top = text(payload, "parentAgentId", "parent_agent_id") or session
        subagent = agent if agent != top else ""
        found = AgentEvent(self.name, self.moments.get(event, Moment.OTHER), top, text(payload, "cwd"), subagent)
        # Only the command line sends this spelling. VS Code has not been seen to ask.
        prompts = event == "preToolUse" and "toolName" in payload
        found = self.with_session(found, payload, event)._replace(prompts=prompts)
        if found.moment is Moment.END:
            found = found._replace(awaits_jobs=payload.get("reason") == "complete")
        if found.prompt.startswith(_OWN_PROMPT):
            found = found._replace(prompt="")
        tool = text(payload, "toolName", "tool_name").lower()
        given = payload.get("toolArgs") or payload.get("tool_input")
        if isinstance(given, str) and PATCH in given:
            return with_patch(found, given)
        known = tool in ("apply_patch", *_SEVERAL, *self.edits, *self.shells)
        if known:
            found = self.with_tool(found, tool, table(payload, "toolArgs", "tool_input"))
            return found._replace(background=True) if found.command and _goes_on(payload) else found
        if tool.startswith("mcp"):
            return found
        return with_unknown_tool(
            found, text(payload, "toolName", "tool_name"), given if isinstance(given, dict) else {}
        )

    def with_tool(self, found: AgentEvent, tool: str, given: Mapping[str, Any]) -> AgentEvent:
        if tool == "apply_patch":
            return with_patch(found, text(given, "input", "patch"))
        if tool in _SEVERAL:
            parts = given.get(_SEVERAL[tool]) or ()
            paths = (
                part if isinstance(part, str) else text(table({"part": part}, "part"), "filePath") for part in parts
            )
            return found._replace(edits=tuple(dict.fromkeys(paths)), exact=True)
        return super().with_tool(found, tool, given)

    def deny(self, reason: str) -> dict[str, Any]:
        return {"permissionDecision": "deny", "permissionDecisionReason": reason}

    def ask(self, reason: str) -> dict[str, Any]:
        """Under ``-p`` and on autopilot this is a denial, and the hook cannot tell."""
        return {"permissionDecision": "ask", "permissionDecisionReason": f"{reason}\n{IF_UNATTENDED}"}


class CopilotLikeClaude(Copilot):
    """Both run the hooks of Claude Code as well, call their events as that does, and take its answers."""

    moments = Claude.moments
    told = ""

    def read(self, payload: Mapping[str, Any], event: str) -> AgentEvent:
        return super().read(payload, text(payload, "hook_event_name", "hookEventName") or event)

    def deny(self, reason: str) -> dict[str, Any]:
        return Claude().deny(reason)


def _goes_on(payload: Mapping[str, Any]) -> bool:
    """Does the tool's result say that its command still runs? Copilot waits only 30 seconds for one by default."""
    result = payload.get("toolResult") or payload.get("tool_result")
    if isinstance(result, dict):
        result = result.get("textResultForLlm") or result.get("text_result_for_llm")
    return isinstance(result, str) and bool(_GOES_ON.search(result))


DIALECT = Copilot()

"""Parse a hook's answer as each agent program would, and reject fields that the program does not expect.

The check is strict because some programs run the tool despite a denial if the answer has an unknown field. Start at
`read`.
"""

from typing import Literal

import msgspec

from tests.simulated_agent.outcome import Decision, Outcome
from tests.simulated_agent.programs import OPENCODE


class _Exact(msgspec.Struct, forbid_unknown_fields=True, rename="camel"):
    """Base of all answer types. Decoding fails on an unknown field."""


class _Showing(_Exact, kw_only=True):
    """An answer that may have ``systemMessage``, which Claude Code, Codex and Gemini CLI show to the user."""

    system_message: str = ""


class ClaudeDenial(_Exact):
    hook_event_name: Literal["PreToolUse"]
    permission_decision: Literal["deny"]
    permission_decision_reason: str


class ClaudeQuestion(_Exact):
    hook_event_name: Literal["PreToolUse"]
    permission_decision: Literal["ask"]
    permission_decision_reason: str


class ClaudeAsks(_Showing):
    """Only Claude Code may get this: Codex would run the tool."""

    hook_specific_output: ClaudeQuestion


class ClaudePermission(_Exact):
    hook_event_name: Literal["PreToolUse"]
    permission_decision: Literal["allow"]


class ClaudePermits(_Showing):
    """Lets the tool run without the usual permission dialog. Only Claude Code may get this."""

    hook_specific_output: ClaudePermission


class ClaudeContext(_Exact):
    hook_event_name: Literal[
        "SessionStart",
        "UserPromptSubmit",
        "PostToolUse",
        "PostToolUseFailure",
        "PostToolBatch",
        "BeforeAgent",
        "AfterTool",
    ]
    additional_context: str


class ClaudeNote(_Exact):
    hook_event_name: Literal["PreToolUse"]
    additional_context: str


class ClaudeNoteBefore(_Showing):
    """Context without a decision, which only Claude Code takes before a tool."""

    hook_specific_output: ClaudeNote


class ClaudeBefore(_Showing):
    hook_specific_output: ClaudeDenial | None = None


class ClaudeTold(_Showing):
    hook_specific_output: ClaudeContext | None = None


class CodexBefore(ClaudeBefore):
    """The fields of Codex's schema that we use. Its other fields change what Codex does, so they are rejected."""


class GeminiBefore(_Showing):
    decision: Literal["deny"] | None = None
    reason: str = ""


class CursorBefore(_Exact, rename=None):
    permission: Literal["allow", "deny"]
    user_message: str = ""
    agent_message: str = ""


class CursorTold(_Exact, rename=None):
    additional_context: str = ""


class CopilotBefore(_Exact):
    permission_decision: Literal["deny", "ask"] | None = None
    permission_decision_reason: str = ""


class CopilotTold(_Exact):
    additional_context: str = ""


class Nothing(_Exact):
    """The empty object."""


ANSWERS: dict[str, dict[str, type[_Exact]]] = {
    "claude": {"PreToolUse": ClaudeBefore, "Stop": _Showing, "StopFailure": _Showing}
    | dict.fromkeys(
        ("SessionStart", "UserPromptSubmit", "PostToolUse", "PostToolUseFailure", "PostToolBatch"), ClaudeTold
    ),
    "codex": {"PreToolUse": CodexBefore, "Stop": _Showing}
    | dict.fromkeys(("SessionStart", "UserPromptSubmit", "PostToolUse"), ClaudeTold),
    "gemini": {"BeforeTool": GeminiBefore, "AfterAgent": _Showing}
    | dict.fromkeys(("SessionStart", "BeforeAgent", "AfterTool"), ClaudeTold),
    "cursor": {"preToolUse": CursorBefore, "sessionStart": CursorTold, "postToolUse": CursorTold},
    "copilot": {"preToolUse": CopilotBefore, "sessionStart": CopilotTold, "postToolUse": CopilotTold},
}


def read(program: str, event: str, raw: str) -> Outcome:
    """Parse a hook's answer to ``event``. Raises if ``program`` would not accept the answer."""
    if not raw:
        return Outcome()
    # The plugin throws the text as an error before a tool, and otherwise adds it to what the model reads.
    if program in OPENCODE:
        return Outcome(Decision.DENY, raw) if event == "before" else Outcome(told=raw)
    shown = msgspec.json.decode(raw).get("systemMessage", "")
    match msgspec.json.decode(raw, type=_shape(program, event, raw)):
        case (
            ClaudeBefore(hook_specific_output=ClaudeDenial() as objection)
            | ClaudeAsks(hook_specific_output=objection)
            | (CopilotBefore(permission_decision="deny" | "ask") as objection)
        ):
            return Outcome(Decision(objection.permission_decision), objection.permission_decision_reason)
        case GeminiBefore(decision="deny", reason=reason) | CursorBefore(permission="deny", agent_message=reason):
            return Outcome(Decision.DENY, reason)
        case (
            ClaudeTold(hook_specific_output=ClaudeContext() as note)
            | ClaudeNoteBefore(hook_specific_output=note)
            | (CursorTold() | CopilotTold() as note)
        ):
            return Outcome(told=note.additional_context, shown=shown)
        case ClaudePermits():
            return Outcome(permitted=True, shown=shown)
        case CursorBefore(permission="allow"):
            return Outcome()
    assert set(msgspec.json.decode(raw)) <= {"systemMessage"}
    return Outcome(shown=shown)


def _shape(program: str, event: str, raw: str) -> type[_Exact]:
    if (program, event) == ("claude", "PreToolUse") and '"additionalContext"' in raw:
        return ClaudeNoteBefore
    if (program, event) == ("claude", "PreToolUse") and '"permissionDecision":"ask"' in raw:
        return ClaudeAsks
    if (program, event) == ("claude", "PreToolUse") and '"permissionDecision":"allow"' in raw:
        return ClaudePermits
    return ANSWERS[program].get(event, Nothing)

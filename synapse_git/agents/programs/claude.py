"""Describe how to install hooks in Claude Code, and how to recognise its commands.

`AgentProgram` documents the fields.
"""

import sys

from synapse_git.agents.agent_program import BYTE_ORDER_MARK, AgentProgram, ChildCommand, NewerEvent, Settings

SKILL_EVENT = "PreSkillShellCommand"
_TOOLS = "Edit|MultiEdit|Write|NotebookEdit|Bash|Monitor|PowerShell|ExitWorktree|mcp__.*"
_MANAGED = "/Library/Application Support/ClaudeCode" if sys.platform == "darwin" else "/etc/claude-code"


def _why_off(settings: Settings, _path: str) -> str:
    """Return a message if the administrator's settings block our hooks, and otherwise ''."""
    file, only_managed = settings.effective(settings.managed_files, "allowManagedHooksOnly")
    if only_managed:
        return f"allowManagedHooksOnly is true in {file}. Ask its administrator to add the hooks"
    return ""


def _is_typed(command: ChildCommand) -> bool:
    """Return true if the user typed this command after `!`.

    Claude Code wraps the user's commands in ``eval``, but not hooks. It also wraps the Bash tool's commands, but those
    do not get here, because a hook has announced them.
    """
    return command.has_script_with("pwd -P", "eval ")


PROGRAM = AgentProgram(
    name="claude",
    title="Claude Code",
    home=".claude",
    file="settings.json",
    project=".claude/settings.json",
    untracked=".claude/settings.local.json",
    home_variables={"CLAUDE_CONFIG_DIR": ""},
    events={
        "PreToolUse": _TOOLS,
        "PostToolUse": _TOOLS,
        "PostToolUseFailure": _TOOLS,
        "PostToolBatch": "",
        "SessionStart": "",
        "UserPromptSubmit": "",
        "Stop": "",
        "SessionEnd": "",
        "SubagentStop": "",
        "StopFailure": "",
        "Notification": "",
        SKILL_EVENT: "",
        "Interrupt": "",
    },
    newer_events={
        SKILL_EVENT: NewerEvent((2, 1, 332), "the commands in skills are not checked", is_gap=True),
        "Interrupt": NewerEvent((2, 1, 358), "an agent that you interrupt while it thinks still counts as working"),
    },
    waits_after=("Stop", "StopFailure"),
    takes_plugin=True,
    tolerates=(BYTE_ORDER_MARK,),
    settings=("settings.json",),
    project_settings=(".claude/settings.json", ".claude/settings.local.json"),
    managed_settings=(f"{_MANAGED}/managed-settings.json", f"{_MANAGED}/managed-settings.d/*.json"),
    switches={"disableAllHooks": True},
    off_variables=("CLAUDE_CODE_SIMPLE", "CLAUDE_CODE_SAFE_MODE"),
    why_off=_why_off,
    session_variables=("CLAUDE_CODE_SESSION_ID",),
    # CLAUDECODE is left out on purpose: the IDE extensions set it in the user's terminals too.
    marker_variables=("CLAUDE_CODE_CHILD_SESSION",),
    is_typed=_is_typed,
    resume="claude --resume {session} {prompt}",
    rank=1,
)

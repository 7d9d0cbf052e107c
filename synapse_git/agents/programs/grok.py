"""Grok Build."""

from __future__ import annotations

from synapse_git.agents.agent_program import AgentProgram

# An MCP tool is called SERVER__TOOL.
_TOOLS = "^(search_replace|write|run_terminal_command|monitor|.+__.+)$"

PROGRAM = AgentProgram(
    name="grok",
    title="Grok Build",
    home=".grok",
    file="hooks/synapse-git.json",
    project=".grok/hooks/synapse-git.json",
    home_variables={"GROK_HOME": ""},
    events={
        "PreToolUse": _TOOLS,
        "PostToolUse": _TOOLS,
        "PostToolUseFailure": _TOOLS,
        "SessionStart": "",
        "UserPromptSubmit": "",
        "Stop": "",
        "StopFailure": "",
        "StopCancelled": "",
        "SubagentStop": "",
        "SessionEnd": "",
    },
    project_note="Grok Build skips a project's hooks until you trust its folder: type /hooks-trust in it.",
    settings=("managed_config.toml", "requirements.toml"),
    managed_settings=("/etc/grok/managed_config.toml", "/etc/grok/requirements.toml"),
    switches={"allow_managed_hooks_only": True, "allowManagedHooksOnly": True},
    # GROK_AGENT is missing on purpose: people set it too, to choose an agent definition.
    session_variables=("GROK_SESSION_ID",),
    subagents_have_session_ids=True,
    resume="grok --resume {session} {prompt}",
    rank=7,
)

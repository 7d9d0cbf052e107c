"""Describe how to install hooks in Grok Build, and how to recognise its commands.

`AgentProgram` documents the fields.
"""

from synapse_git.agents.agent_program import AgentProgram, ChildCommand

# An MCP tool is called SERVER__TOOL.
_TOOLS = "^(search_replace|hashline_edit|write|run_terminal_command|monitor|.+__.+)$"


def _is_typed(command: ChildCommand) -> bool:
    """Return true if the user typed this command after `!`."""
    # Grok Build turns Git's editors off for every shell command. It sets the session's id only for a tool call.
    is_from_shell = "GIT_SEQUENCE_EDITOR" in command.variables
    # `is_idle` means that the session is not working on a prompt, and has no open tool call.
    return command.is_idle and is_from_shell and "GROK_SESSION_ID" not in command.variables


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
        "PermissionDenied": _TOOLS,
        "SessionStart": "",
        "PostCompact": "",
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
    # GROK_AGENT is left out on purpose: users also set it themselves, to choose an agent definition.
    session_variables=("GROK_SESSION_ID",),
    subagents_have_session_ids=True,
    is_typed=_is_typed,
    resume="grok --resume {session} {prompt}",
    rank=7,
)

"""Describe how to install hooks in Gemini CLI, and how to recognise its commands.

`AgentProgram` documents the fields.
"""

import sys

from synapse_git.agents.agent_program import COMMENTS, TIMEOUT_S, AgentProgram, ChildCommand, Entry, Settings, matcher

_TOOLS = "write_file|replace|run_shell_command|mcp_.*"
_MANAGED = "/Library/Application Support/GeminiCli" if sys.platform == "darwin" else "/etc/gemini-cli"


def _entry(event: str, command: str, tools: str) -> Entry:
    hook = {"name": f"synapse-git {event}", "type": "command", "command": command, "timeout": TIMEOUT_S * 1000}
    return {**matcher(tools), "hooks": [hook]}


def _why_off(settings: Settings, _path: str) -> str:
    """Return a message if a settings file disables one of our hooks by name, and otherwise ''."""
    # Gemini CLI combines the lists of disabled hooks from all its settings files, so check every file.
    for file in settings.all_files:
        _, names = settings.effective([file], "hooksConfig", "disabled")
        if isinstance(names, list) and any(str(name).startswith("synapse-git ") for name in names):
            return f"hooksConfig.disabled in {file} lists hooks of synapse-git. Remove them from it"
    return ""


def _is_typed(command: ChildCommand) -> bool:
    """Return true if the user typed this command in Gemini CLI's shell mode (`!`).

    Only that mode appends code which saves the final working directory.
    """
    return command.has_script_with("__code=$?; pwd > ")


PROGRAM = AgentProgram(
    name="gemini",
    title="Gemini CLI",
    home=".gemini",
    file="settings.json",
    project=".gemini/settings.json",
    home_variables={"GEMINI_CLI_HOME": "/.gemini"},
    events={
        "BeforeTool": _TOOLS,
        "AfterTool": _TOOLS,
        "SessionStart": "",
        "BeforeAgent": "",
        "AfterAgent": "",
        "SessionEnd": "",
    },
    entry=_entry,
    tolerates=(COMMENTS,),
    settings=("settings.json",),
    project_settings=(".gemini/settings.json",),
    managed_settings=(f"{_MANAGED}/settings.json",),
    switches={"hooksConfig.enabled": False},
    why_off=_why_off,
    session_variables=("GEMINI_SESSION_ID",),
    marker_variables=("GEMINI_CLI",),
    disables_git_hooks=True,  # Gemini CLI's shell sets core.hooksPath to an empty value
    is_typed=_is_typed,
    resume="gemini --resume {session} --prompt-interactive {prompt}",
    rank=3,
)

"""Describe how to install hooks in Qwen Code, and how to recognise its commands.

`AgentProgram` documents the fields.
"""

import sys

from synapse_git.agents.agent_program import COMMENTS, TIMEOUT_S, AgentProgram, ChildCommand, Entry, command_group

_TOOLS = "^(edit|write_file|notebook_edit|run_shell_command|monitor|enter_worktree|exit_worktree|mcp__.*)$"
_MANAGED = "/Library/Application Support/QwenCode" if sys.platform == "darwin" else "/etc/qwen-code"


def _entry(event: str, command: str, tools: str) -> Entry:
    entry = command_group(event, command, tools)
    # Older versions of Qwen Code read the timeout as milliseconds. Newer versions read it as seconds, unless it is 1000
    # or more. So a value in milliseconds works for both.
    entry["hooks"][0]["timeout"] = TIMEOUT_S * 1000
    return entry


def _is_typed(command: ChildCommand) -> bool:
    """Return true if the user typed this command in Qwen Code's shell mode (`!`).

    Only that mode appends code which saves the final working directory.
    """
    return command.has_script_with("__code=$?; pwd > ", "shell_pwd_")


PROGRAM = AgentProgram(
    name="qwen",
    title="Qwen Code",
    home=".qwen",
    file="settings.json",
    project=".qwen/settings.json",
    home_variables={"QWEN_HOME": ""},
    events={
        "PreToolUse": f"{_TOOLS}|^agent$",
        "PostToolUse": _TOOLS,
        "PostToolUseFailure": _TOOLS,
        "SessionStart": "",
        "UserPromptSubmit": "",
        "Stop": "",
        "StopFailure": "",
        "SubagentStop": "",
        "SessionEnd": "",
    },
    entry=_entry,
    stamps=("$version",),
    tolerates=(COMMENTS,),
    settings=("settings.json",),
    project_settings=(".qwen/settings.json",),
    managed_settings=(f"{_MANAGED}/settings.json",),
    switches={"disableAllHooks": True},
    off_variables=("QWEN_CODE_SIMPLE", "QWEN_CODE_SAFE_MODE"),
    session_variables=("QWEN_CODE_SESSION_ID",),
    marker_variables=("QWEN_CODE",),
    is_typed=_is_typed,
    resume="qwen --resume {session} --prompt-interactive {prompt}",
    rank=9,
)

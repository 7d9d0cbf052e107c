"""Describe how to install hooks in Qwen Code, and how to recognise its commands.

`AgentProgram` documents the fields.
"""

import os
import sys

from synapse_git.agents.agent_program import (
    COMMENTS,
    TIMEOUT_S,
    AgentProgram,
    ChildCommand,
    Entry,
    Settings,
    command_group,
)

_TOOLS = "^(edit|write_file|notebook_edit|run_shell_command|monitor|enter_worktree|exit_worktree|mcp__.*)$"
_MANAGED = "/Library/Application Support/QwenCode" if sys.platform == "darwin" else "/etc/qwen-code"
_APPROVALS = "hookApprovals.json"


def _entry(event: str, command: str, tools: str) -> Entry:
    entry = command_group(event, command, tools)
    # Older versions of Qwen Code read the timeout as milliseconds. Newer versions read it as seconds, unless it is 1000
    # or more. So a value in milliseconds works for both.
    entry["hooks"][0]["timeout"] = TIMEOUT_S * 1000
    return entry


def _why_off(settings: Settings, path: str) -> str:
    """Return a message if ``path`` has a project's hooks that the user has not approved, and otherwise ''.

    An approval also expires when the hooks or the project's ``.env`` files change. That is not detected here, but Qwen
    Code then asks again.
    """
    [user_file] = settings.user_files
    _, user_hooks = settings.effective([user_file], "hooks")
    # The user's own hooks need no approval, and do the same job.
    if isinstance(user_hooks, dict) and settings.our_entries(user_file):
        return ""
    root = os.path.dirname(os.path.dirname(path))
    _, status = settings.effective([f"{os.path.dirname(user_file)}/{_APPROVALS}"], root, "status")
    # With `folderTrust`, Qwen Code asks about each folder. A trusted folder's hooks run unless they were rejected.
    trust_files = [user_file, *settings.managed_files]
    _, asks_about_folders = settings.effective(trust_files, "security", "folderTrust", "enabled")
    if status == "approved" or (asks_about_folders is True and status != "rejected"):
        return ""
    instead = "synapse-git agents install qwen --user"
    if status == "rejected":
        return f"you have rejected this project's hooks in Qwen Code. Install them for all projects instead: {instead}"
    return f"Qwen Code skips a project's hooks until you approve them. It asks at its next start. Or run: {instead}"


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
    why_off=_why_off,
    trust_file=_APPROVALS,
    trust_key='"approved"',
    trusts_users_hooks=True,
    session_variables=("QWEN_CODE_SESSION_ID",),
    marker_variables=("QWEN_CODE",),
    is_typed=_is_typed,
    resume="qwen --resume {session} --prompt-interactive {prompt}",
    rank=9,
)

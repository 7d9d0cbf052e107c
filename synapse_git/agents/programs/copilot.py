"""Describe how to install hooks in GitHub Copilot: both its command line and the agent built into VS Code.

`AgentProgram` documents the fields.
"""

from synapse_git.agents.agent_program import TIMEOUT_S, AgentProgram, Entry, matcher

_TOOLS = "edit|create|write|str_replace_editor|apply_patch|bash"


def _entry(_event: str, command: str, tools: str) -> Entry:
    return {"type": "command", "bash": command, "timeoutSec": TIMEOUT_S, **matcher(tools)}


PROGRAM = AgentProgram(
    name="copilot",
    title="Copilot CLI",
    home=".copilot",
    file="hooks/synapse-git.json",
    project=".github/hooks/synapse-git.json",
    home_variables={"COPILOT_HOME": ""},
    events={
        "preToolUse": _TOOLS,
        "postToolUse": _TOOLS,
        "postToolUseFailure": "bash",
        "sessionStart": "",
        "userPromptSubmitted": "",
        "agentStop": "",
        "sessionEnd": "",
        "subagentStop": "",
    },
    entry=_entry,
    root={"version": 1},
    lenient_settings=True,
    settings=("config.json", "settings.json"),
    project_settings=(".github/copilot/settings.json", ".github/copilot/settings.local.json"),
    switches={"disableAllHooks": True},
    switches_in_hooks_file=True,
    marker_variables=("COPILOT_CLI",),
    resume="copilot --resume {session} --interactive {prompt}",
    rank=5,
)

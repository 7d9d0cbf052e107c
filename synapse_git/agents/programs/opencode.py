"""Describe how to connect to OpenCode, which has plugins instead of hooks. `AgentProgram` documents the fields."""

from synapse_git.agents.agent_program import AgentProgram, ChildCommand


def _is_typed(command: ChildCommand) -> bool:
    """Return true if the user typed this command in OpenCode's shell mode (`!`).

    Only that mode runs the command through ``eval`` in a login shell.
    """
    return "-l" in command.line and command.has_script_with('cd -- "$1"', "eval ")


PROGRAM = AgentProgram(
    name="opencode",
    title="OpenCode",
    home=".config/opencode",
    file="plugins/synapse-git.js",
    project=".opencode/plugins/synapse-git.js",
    home_variables={"OPENCODE_CONFIG_DIR": "", "XDG_CONFIG_HOME": "/opencode"},
    script="opencode_plugin.js",
    project_settings=("opencode.json", "opencode.jsonc"),
    off_variables=("OPENCODE_PURE",),
    session_variables=("OPENCODE_SESSION_ID",),
    marker_variables=("OPENCODE",),
    is_typed=_is_typed,
    resume="opencode --session {session} --prompt {prompt}",
    rank=6,
)

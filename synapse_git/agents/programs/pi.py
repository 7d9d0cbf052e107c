"""Describe how to connect to Pi, which has extensions instead of hooks. `AgentProgram` documents the fields."""

from synapse_git.agents.agent_program import AgentProgram, ChildCommand


def _is_typed(command: ChildCommand) -> bool:
    """Return true if the user typed this command after `!`.

    Pi sets the session's id only for a tool call. During a turn, the commands of an extension look like the user's, so
    the session must also be idle.
    """
    is_from_pi = "PI_CODING_AGENT" in command.variables
    return command.is_idle and is_from_pi and "PI_SESSION_ID" not in command.variables


PROGRAM = AgentProgram(
    name="pi",
    title="Pi",
    home=".pi/agent",
    file="extensions/synapse-git.js",
    project=".pi/extensions/synapse-git.js",
    home_variables={"PI_CODING_AGENT_DIR": ""},
    script="pi_extension.js",
    project_note="Pi skips a project's extensions until you trust the project. It asks at its next start.",
    session_variables=("PI_SESSION_ID",),
    marker_variables=("PI_CODING_AGENT",),
    is_typed=_is_typed,
    resume="pi --session {session} {prompt}",
    rank=8,
)

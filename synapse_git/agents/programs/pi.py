"""Pi. It has extensions instead of hooks."""

from __future__ import annotations

from synapse_git.agents.agent_program import AgentProgram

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
    resume="pi --session {session} {prompt}",
    rank=8,
)

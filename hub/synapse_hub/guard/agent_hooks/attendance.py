"""Whether a person is there to be asked about an agent's call."""

from __future__ import annotations

from synapse_git.agents.agent_names import session_of
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.sessions import terminals
from synapse_hub.guard.sessions.registry import Sessions


def is_attended(sessions: Sessions, run: HookRun) -> bool:
    """Does a person use this session's chat? Where its program does not say so, its process tells."""
    dialect = DIALECTS[run.event.harness]
    if dialect.says_if_attended:
        return run.attended
    return terminals.serves_chat(sessions.pid_of(session_of(run.agent)), dialect)


def can_confirm(sessions: Sessions, run: HookRun) -> bool:
    """May the agent ask about an idle agent's work? Only one that has the person's request knows what is meant."""
    if run.event.subagent or sessions.actors.starters(run.agent):
        return False
    return is_attended(sessions, run)

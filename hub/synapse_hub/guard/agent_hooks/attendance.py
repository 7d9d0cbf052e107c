"""Tell whether a user is present who could be asked about an agent's tool call."""

from synapse_git.agents.agent_names import session_of
from synapse_hub.guard.calls.hook_run import HookRun
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.sessions import terminals
from synapse_hub.guard.sessions.registry import Sessions


def is_attended(sessions: Sessions, run: HookRun) -> bool:
    """Return true if a user is chatting with this session.

    If the agent program does not report that, we infer it from the program's process.
    """
    dialect = DIALECTS[run.event.harness]
    if dialect.says_if_attended:
        return run.attended
    return terminals.serves_chat(sessions.pid_of(session_of(run.agent)), dialect)


def can_confirm(sessions: Sessions, run: HookRun) -> bool:
    """Return true if this agent may ask for confirmation to touch an idle agent's uncommitted changes.

    Only an agent that has the user's request first-hand knows what the user meant. That rules out subagents, and
    sessions that another agent has started.
    """
    if run.event.subagent or sessions.actors.starters(run.agent):
        return False
    return is_attended(sessions, run)

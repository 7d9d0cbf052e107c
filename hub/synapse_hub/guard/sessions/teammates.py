"""Treat a teammate that runs in a separate process as a subagent of its lead.

An agent program may let one session, the "lead", direct other agents, its "teammates". The hooks of a teammate in a
separate process report it as an independent session. `as_subagent` rewrites those events.
"""

from synapse_git.agents import agent_names
from synapse_git.agents.actor import OVER, Actor
from synapse_git.agents.agent_names import session_of
from synapse_git.base import processes
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.sessions.registry import Sessions

_MAX_TEAMMATES = 200


def as_subagent(sessions: Sessions, event: AgentEvent, hook_pid: int) -> AgentEvent:
    """Rewrite a teammate's event as if the teammate ran in the lead's process. Return any other event unchanged."""
    lead = _lead_of(sessions, event, hook_pid)
    if lead is None:
        return event
    # The teammate's background tasks and schedules must not be taken for the lead's.
    event = event._replace(left_running=None, schedules=None, has_successor=False)
    # The event comes from a subagent that the teammate itself has started.
    if event.subagent:
        return event._replace(session=lead.id, is_teammate=False)
    moment = event.moment
    if moment is Moment.TURN_END:
        moment = Moment.INTERRUPT if event.error else Moment.SUBAGENT_END
    # `is_teammate` tells the hub that this subagent keeps running after its turn, and waits for messages.
    return event._replace(session=lead.id, subagent=event.session, moment=moment, is_teammate=moment is not Moment.END)


def has_own_process(sessions: Sessions, agent: str) -> bool:
    """Return true if ``agent`` is a subagent that runs outside its session's process.

    Such a subagent neither stops nor ends when a turn in the session's process does.
    """
    lead = sessions.get(session_of(agent))
    if lead is None or not lead.teammates:
        return False
    return sessions.pid_of(agent) not in (0, lead.pid)


def _lead_of(sessions: Sessions, event: AgentEvent, hook_pid: int) -> Actor | None:
    """Return the open session that leads the event's sender, or None if the sender is not a teammate.

    Also store the teammate's id in the lead's record, so that commands in the teammate's shell find the lead too.
    """
    # The command-line option with which the agent program passes the lead's session id to a teammate.
    option = DIALECTS[event.harness].lead_option
    if not option or not event.session or sessions.with_id(event.harness, event.session):
        return None
    teammate_pid, _ = agent_names.process_of(hook_pid)
    lead_id = _value_of(option, processes.command_line(teammate_pid))
    if not lead_id:
        return None
    with sessions.turn:
        for session in sessions.known():
            if not session.id or session.pid == OVER:
                continue
            if event.session in session.teammates:
                return session
            if lead_id in (session.id, session.first_id):
                sessions.put(session._replace(teammates=(*session.teammates, event.session)[-_MAX_TEAMMATES:]))
                return session
    return None


def _value_of(option: str, arguments: list[str]) -> str:
    if option in arguments[:-1]:
        return arguments[arguments.index(option) + 1]
    return ""

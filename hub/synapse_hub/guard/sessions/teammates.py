"""Teammates in processes of their own. Each reports as a session, and is treated as a subagent of its lead."""

from __future__ import annotations

from synapse_git.agents import agent_names
from synapse_git.agents.actor import OVER, Actor
from synapse_git.agents.agent_names import session_of
from synapse_git.base import processes
from synapse_hub.guard.dialects import DIALECTS
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.sessions.registry import Sessions

_MAX_TEAMMATES = 200


def as_subagent(sessions: Sessions, event: AgentEvent, hook_pid: int) -> AgentEvent:
    """Turn a teammate's event into what a teammate in the lead's process would report. Any other stays as it is."""
    lead = _lead_of(sessions, event, hook_pid)
    if lead is None:
        return event
    # Its background tasks and its schedules are not the lead's.
    event = event._replace(left_running=None, schedules=None, has_successor=False)
    if event.subagent:  # the teammate has started one itself
        return event._replace(session=lead.id, is_teammate=False)
    moment = event.moment
    if moment is Moment.TURN_END:
        moment = Moment.INTERRUPT if event.error else Moment.SUBAGENT_END
    return event._replace(session=lead.id, subagent=event.session, moment=moment, is_teammate=moment is not Moment.END)


def has_own_process(sessions: Sessions, agent: str) -> bool:
    """Is it a subagent that runs outside its session's process? Then it neither stops nor ends with a turn there."""
    lead = sessions.get(session_of(agent))
    if lead is None or not lead.teammates:
        return False
    return sessions.pid_of(agent) not in (0, lead.pid)


def _lead_of(sessions: Sessions, event: AgentEvent, hook_pid: int) -> Actor | None:
    """Find the open session that leads the sender, and store that, so that the teammate's shell finds it too."""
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

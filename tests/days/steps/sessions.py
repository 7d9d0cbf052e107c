"""Agents' turns end, and their sessions end or are killed. A session starts when a step draws a new agent."""

from __future__ import annotations

from tests.days.day import Day
from tests.days.properties import true_turns
from tests.days.session import Session
from tests.days.steps.drawing import Theme, one_of, step


@step(2, Theme.CHECKOUT)
def end_a_turn(day: Day) -> None:
    end_turn(day, one_of(day, list(day.facts.open_turns)))


@step(2)
def end_a_session(day: Day) -> None:
    end_session(day, one_of(day, day.sessions))


@step(1)
def kill_a_session(day: Day) -> None:
    session = one_of(day, day.sessions)
    day.note(f"{session.name} is killed")
    day.sessions.remove(session)
    session.kill()
    if turn := day.facts.open_turns.pop(session, None):
        true_turns.check_diff(day, turn)


def end_turn(day: Day, session: Session) -> None:
    if turn := day.facts.open_turns.pop(session, None):
        day.note(f"{session.name} ends its turn")
        session.event("Stop", stop_hook_active=False, last_assistant_message="Done.")
        true_turns.check_diff(day, turn)


def end_session(day: Day, session: Session) -> None:
    end_turn(day, session)
    day.note(f"{session.name} exits")
    session.event("SessionEnd", reason="other")
    day.sessions.remove(session)
    session.kill()

"""Agents' turns end, and their sessions end or are killed. A session starts when a step draws a new agent."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.simulated_days.codex import Codex
from tests.simulated_days.day import Day
from tests.simulated_days.facts import Turn
from tests.simulated_days.properties import true_turns
from tests.simulated_days.session import Session
from tests.simulated_days.steps import editing, obeying
from tests.simulated_days.steps.drawing import (
    Impossible,
    Theme,
    a_working_agent,
    a_worktree,
    one_of,
    prompted,
    start_session,
    step,
)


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


@step(4, basic=False)
def start_a_subagent(day: Day) -> None:
    session = a_working_agent(day)
    obeying.obey_notices(day, session)
    day.note(f"{session.name} has a subagent make this step's calls")
    with session.subagent():
        editing.change_something(day, session, session.root)
        editing.change_a_line(day, session, session.root)
        obeying.obey_notices(day, session)


@step(2, basic=False)
def restart_the_hub(day: Day) -> None:
    machine = a_worktree(day).machine
    day.run(machine, machine.clone, "synapse-git hub stop && synapse-git hub start")


def a_finished_turn(day: Day) -> Turn:
    """Draw a recent turn that has changed files. The agents in its worktree end their turns first."""
    turns = []
    for turn in (*day.facts.ended_turns, *day.facts.open_turns.values()):
        if turn.earlier and turn.session.root in day.now.worktrees:
            turns.append(turn)
    turn = one_of(day, turns[-1:] if day.chance(0.6) else turns[-3:])
    for session in day.sessions:
        if session.root == turn.session.root:
            end_turn(day, session)
    if not turn.number:
        raise Impossible
    return turn


def a_successor(day: Day, turn: Turn) -> Session:
    """End the turn's session if it still runs, and prompt a new one in its place."""
    if turn.session in day.sessions:
        end_session(day, turn.session)
    if len(day.sessions) >= day.world.agents:
        end_session(day, day.sessions[0])
    return prompted(day, start_session(day, day.worktree(turn.session.root)))


@contextmanager
def a_guest(day: Day, root: Path, *, is_codex: bool) -> Iterator[Session]:
    """Yield an extra session, in a turn. It exits when the block ends, even if the block raises `Impossible`."""
    guest = prompted(day, start_session(day, day.worktree(root), Codex if is_codex else Session))
    with suppress(Impossible):
        yield guest
    if guest in day.sessions:
        end_session(day, guest)


def end_turn(day: Day, session: Session) -> None:
    if session in day.facts.open_turns:
        obeying.obey_notices(day, session)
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

"""The registry of steps, and helpers with which a step picks a random actor and worktree."""

import enum
import functools
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from tests.simulated_days.day import Day
from tests.simulated_days.facts import Actor, Turn
from tests.simulated_days.machine import Machine
from tests.simulated_days.session import Session
from tests.simulated_days.snapshot import Worktree
from tests.simulated_days.worlds import Mix

Play = Callable[[Day], None]
_STAYS = 0.7
_BY_AGENT = 0.55


class Theme(enum.Enum):
    """A group of steps that a day favours. That reaches states which an even mix seldom does."""

    CHECKOUT = "sharing a checkout"
    REVIEW = "pull requests"
    MERGING = "branches side by side"


class Step(NamedTuple):
    play: Play
    weight: float
    themes: tuple[Theme, ...]
    is_basic: bool


class Impossible(Exception):
    """The step has nothing to work on now. Another is drawn."""


STEPS: dict[str, Step] = {}


def step(weight: float, *themes: Theme, basic: bool = True) -> Callable[[Play], Play]:
    """Register a step. Give a new step ``basic=False``, or it will change what the fixed days play."""

    def register(play: Play) -> Play:
        STEPS[play.__name__] = Step(play, weight, themes, basic)
        return play

    return register


def one_of[T](day: Day, choices: Sequence[T]) -> T:
    """Draw one of ``choices``. Raises `Impossible` if there are none."""
    if not choices:
        raise Impossible
    return day.dice.choice(choices)


def a_worktree(day: Day, fits: Callable[[Worktree], object] = bool) -> Worktree:
    """Draw a worktree that ``fits``. Prefer the last step's, since bugs need several steps in one place."""
    fitting = {root: one for root, one in day.now.worktrees.items() if fits(one)}
    if day.focus not in fitting or not day.chance(_STAYS):
        day.focus = one_of(day, list(fitting))
    return fitting[day.focus]


def a_task(day: Day) -> Worktree:
    """Draw a worktree that is not on a long-lived branch."""
    return a_worktree(day, lambda one: one.name in day.facts.bases)


def somebody(day: Day, worktree: Worktree) -> Actor:
    """Draw an actor: the machine's user, or an agent if one is in the worktree or may start there."""
    is_for_agent = day.world.mix is Mix.ORDINARY or day.chance(_BY_AGENT)
    if is_for_agent and (session := an_agent(day, worktree)):
        return session
    return worktree.machine


def an_agent(day: Day, worktree: Worktree) -> Session | None:
    """Draw or start an agent in the worktree, and make sure that it is in a turn. None if there can be no agent."""
    there = [one for one in day.sessions if one.root == worktree.root]
    if len(day.sessions) < day.world.agents and (not there or day.chance(0.5)):
        there = [start_session(day, worktree)]
    if not there:
        return None
    return prompted(day, day.dice.choice(there))


def a_working_agent(day: Day, fits: Callable[[Worktree], object] = bool) -> Session:
    """An agent in a turn, in a worktree that fits. Raises: Impossible."""
    session = an_agent(day, a_worktree(day, fits))
    if session is None:
        raise Impossible
    return session


def prompted(day: Day, session: Session) -> Session:
    """Start a turn, unless one is open."""
    if session not in day.facts.open_turns:
        turn = day.facts.open_turns[session] = Turn(session, f"task {day.number()}")
        day.note(f"{session.name} gets the prompt '{turn.prompt}'")
        session.prompt(turn.prompt)
    return session


def require(day: Day, command: str, flag: str) -> None:
    """Skip the step, and count that, if the release under test lacks the flag. Raises: Impossible."""
    if not offers(day, command, flag):
        day.count("skipped", f"the release has no {command} {flag}")
        raise Impossible


def offers(day: Day, command: str, flag: str) -> bool:
    """Return true if the release under test has the flag."""
    return flag in _help(day.project.machines[0], command)


@functools.cache
def _help(machine: Machine, command: str) -> str:
    return machine.run(f"synapse-git {command} --help").out


def git_dir(worktree: Worktree) -> Path:
    link = worktree.root / ".git"
    return link if link.is_dir() else Path(link.read_text().split()[1])


def start_session(day: Day, worktree: Worktree, program: type[Session] = Session) -> Session:
    session = program(f"agent{day.number()}", worktree.machine, worktree.root)
    day.sessions.append(session)
    day.note(f"{session.name} starts" + ("" if program is Session else f", as {program.__name__}"))
    session.event("SessionStart", source="startup")
    return session

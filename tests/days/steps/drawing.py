"""The list of steps, and how a step draws who acts, and where."""

from __future__ import annotations

import enum
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple, TypeVar

from tests.days.day import Day
from tests.days.facts import Actor, Turn
from tests.days.session import Session
from tests.days.snapshot import Worktree

T = TypeVar("T")
_STAYS = 0.7
_BY_AGENT = 0.55


class Theme(enum.Enum):
    """Each day favours the steps of one theme. That reaches states which an even mix seldom does."""

    CHECKOUT = "sharing a checkout"
    REVIEW = "pull requests"
    MERGING = "branches side by side"


class Step(NamedTuple):
    play: Callable[[Day], None]
    weight: float
    themes: tuple[Theme, ...]


class Impossible(Exception):
    """The step has nothing to work on now. Another is drawn."""


STEPS: dict[str, Step] = {}


def step(weight: float, *themes: Theme) -> Callable[[Callable[[Day], None]], Callable[[Day], None]]:
    def register(play: Callable[[Day], None]) -> Callable[[Day], None]:
        STEPS[play.__name__] = Step(play, weight, themes)
        return play

    return register


def one_of(day: Day, choices: Sequence[T]) -> T:
    """Raises: Impossible."""
    if not choices:
        raise Impossible
    return day.dice.choice(choices)


def a_worktree(day: Day, fits: Callable[[Worktree], object] = bool) -> Worktree:
    """Mostly the one of the last step, since faults need several steps in one place."""
    fitting = {root: one for root, one in day.now.worktrees.items() if fits(one)}
    if day.focus not in fitting or not day.chance(_STAYS):
        day.focus = one_of(day, list(fitting))
    return fitting[day.focus]


def a_task(day: Day) -> Worktree:
    """A worktree that is not on a long-lived branch."""
    return a_worktree(day, lambda one: one.name in day.facts.bases)


def somebody(day: Day, worktree: Worktree) -> Actor:
    """The machine's person, or an agent if one is in the worktree or may start there."""
    if day.chance(_BY_AGENT) and (session := an_agent(day, worktree)):
        return session
    return worktree.machine


def an_agent(day: Day, worktree: Worktree) -> Session | None:
    """It is in a turn afterwards."""
    there = [one for one in day.sessions if one.root == worktree.root]
    if len(day.sessions) < day.world.agents and (not there or day.chance(0.5)):
        there = [_start_session(day, worktree)]
    if not there:
        return None
    session = day.dice.choice(there)
    if session not in day.facts.open_turns:
        turn = day.facts.open_turns[session] = Turn(session, f"task {day.number()}")
        day.note(f"{session.name} gets the prompt '{turn.prompt}'")
        session.event("UserPromptSubmit", prompt=turn.prompt)
    return session


def git_dir(worktree: Worktree) -> Path:
    link = worktree.root / ".git"
    return link if link.is_dir() else Path(link.read_text().split()[1])


def _start_session(day: Day, worktree: Worktree) -> Session:
    session = Session(f"agent{day.number()}", worktree.machine, worktree.root)
    day.sessions.append(session)
    day.note(f"{session.name} starts")
    session.event("SessionStart", source="startup")
    return session

"""Which turn a bare `undo` means. It never takes an older one by surprise. Functions may raise `CheckoutError`."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

from synapse_git.agents import agent_names, agent_states, agent_tasks
from synapse_git.agents.known_actors import KnownActors
from synapse_git.changes.turns import review
from synapse_git.changes.undo_stack.turn_states import TurnState, TurnStates
from synapse_git.history.storage import turns
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.turns import Turn


class StopReason(Enum):
    """Why the turn is only undone if it is named."""

    EARLIER_SESSION = auto()
    RUNNING = auto()
    # None of its changes is an edit of the agent's in a file that Git tracks or could track.
    NO_EDITS = auto()
    # The model got the word `undo`, and edited files. Undoing that would bring back what the person had rejected.
    MODELS_UNDO = auto()


class NextTurn(NamedTuple):
    """The turn that a bare `undo` means.

    ``passed``: the turns without changes between it and the next undone one or the end, newest first.
    """

    turn: Turn
    passed: Sequence[Turn] = ()
    halt: StopReason | None = None


def newest_undoable(
    store: Store, states: TurnStates, candidates: Sequence[Turn], actor: str, env: Mapping[str, str]
) -> NextTurn | None:
    """The newest of ``candidates`` (oldest first) that is left to undo. ``actor``: the agent that asks, or ''."""
    passed: list[Turn] = []
    older = list(candidates)
    while older:
        turn = older.pop()
        state = states.of(turn)
        if state is TurnState.NO_CHANGES:
            passed.append(turn)
        elif state is TurnState.UNDONE or states.is_left_behind(turn, state, older):
            passed.clear()  # an earlier press has named them
        elif _is_from_earlier_session(store, turn, candidates, actor, env):
            return NextTurn(turn, passed, StopReason.EARLIER_SESSION)
        elif state is not TurnState.CHANGES:
            return NextTurn(turn, passed, StopReason.NO_EDITS)
        elif _is_running(turn, env):
            return NextTurn(turn, passed, StopReason.RUNNING)
        elif turn.is_undo:
            return NextTurn(turn, passed, StopReason.MODELS_UNDO)
        else:
            return NextTurn(turn, passed)
    return None


def for_person(store: Store, states: TurnStates, env: Mapping[str, str]) -> list[NextTurn]:
    """The next turn of each agent that may be meant: the latest with one left, and those that ran beside it."""
    actors = KnownActors(env)
    found: list[NextTurn] = []
    latest_start = newest_session_start = 0.0
    for own in sorted(turns.by_agent(store).values(), key=lambda own: own[-1].start, reverse=True):
        agent = own[-1].agent
        if (found and actors.ended_before(agent, latest_start)) or review.is_part_of_another(store, own[-1]):
            continue
        is_earlier = bool(newest_session_start) and actors.ended_before(agent, newest_session_start)
        newest_session_start = newest_session_start or _start_of_last_session(own)
        step = newest_undoable(store, states, own, "", env)
        if step is None:
            continue
        found.append(step._replace(halt=StopReason.EARLIER_SESSION) if is_earlier else step)
        latest_start = latest_start or own[-1].start
    present = [step for step in found if step.halt is not StopReason.EARLIER_SESSION]
    return present or found[:1]


def earlier_undoable(store: Store, states: TurnStates, turn: Turn) -> Iterator[Turn]:
    """The agent's earlier turns with edits that are not undone and were no undo themselves, newest first."""
    for earlier in reversed(turns.of(store, turn.agent)):
        if earlier.number < turn.number and not earlier.is_undo and states.of(earlier) is TurnState.CHANGES:
            yield earlier


def session_id(store: Store, agent: str, env: Mapping[str, str]) -> str:
    """The `Turn.session` of a running agent. In a repository other than its own, its present turn may be missing."""
    name = agent_names.session_of(agent)
    for session in agent_names.sessions(env):
        if session.name == name and session.id:
            return session.id
    newest = turns.newest(store, agent)
    return newest.session if newest else ""


def _is_from_earlier_session(
    store: Store, turn: Turn, candidates: Sequence[Turn], actor: str, env: Mapping[str, str]
) -> bool:
    """The turns of a place may be several agents'. One that ran beside the newest is no earlier session."""
    if actor:
        return turn.session != session_id(store, actor, env)
    own = [other for other in candidates if other.agent == turn.agent]
    if turn.session != own[-1].session:
        return True
    is_newest_agent = turn.agent == candidates[-1].agent
    return not is_newest_agent and KnownActors(env).ended_before(turn.agent, _start_of_last_session(candidates))


def _is_running(turn: Turn, env: Mapping[str, str]) -> bool:
    if turn.end != math.inf or agent_states.read(env).of(turn.agent).state != "working":
        return False
    # It may be working on a later prompt, which has not written in this repository.
    task = agent_tasks.of(env, turn.agent)
    return task is not None and task.turn_start <= turn.start


def _start_of_last_session(own: Sequence[Turn]) -> float:
    return min(turn.start for turn in own if turn.session == own[-1].session)

"""Choose the turn that `undo` takes back when it is run without arguments (a "bare" undo).

A turn is an agent's work on one prompt. A bare undo must never take an older turn by surprise. So if the newest turn is
not safe to undo, the search stops there with a `StopReason`. Start at `newest_undoable`. Functions may raise
`CheckoutError`.
"""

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
from synapse_git.history.storage.subagent_runs import TurnTimes
from synapse_git.history.storage.turns import Turn


class StopReason(Enum):
    """Why a bare `undo` stops at a turn, which is then undone only if it is named explicitly."""

    EARLIER_SESSION = auto()
    RUNNING = auto()
    # The agent has edited no file that Git tracks or could track in this turn.
    NO_EDITS = auto()
    # The prompt was the word `undo`. It reached the model, which then edited files. Undoing those edits would bring
    # back what the user had rejected.
    MODELS_UNDO = auto()


class NextTurn(NamedTuple):
    """The turn that a bare `undo` means.

    Attributes:
        passed: the later turns that were skipped because they changed nothing, newest first. If a later turn is already
            undone, only the turns between ``turn`` and that turn are listed.
        halt: why the turn must be named explicitly, or None if it can be undone right away.
    """

    turn: Turn
    passed: Sequence[Turn] = ()
    halt: StopReason | None = None


def newest_undoable(
    store: Store, states: TurnStates, candidates: Sequence[Turn], actor: str, env: Mapping[str, str]
) -> NextTurn | None:
    """Return the newest of ``candidates`` that is still left to undo, or None.

    ``candidates`` are sorted oldest first. ``actor`` is the agent that asks, or '' for the user.
    """
    skipped: list[Turn] = []
    older = list(candidates)
    while older:
        turn = older.pop()
        state = states.of(turn)
        if state is TurnState.NO_CHANGES:
            skipped.append(turn)
        elif state is TurnState.UNDONE or states.is_left_behind(turn, state, older):
            # An earlier `undo` has already reported the skipped turns.
            skipped.clear()
        elif _is_from_earlier_session(store, turn, candidates, actor, env):
            return NextTurn(turn, skipped, StopReason.EARLIER_SESSION)
        elif state is not TurnState.CHANGES:
            return NextTurn(turn, skipped, StopReason.NO_EDITS)
        elif _is_running(store, turn, env):
            return NextTurn(turn, skipped, StopReason.RUNNING)
        elif turn.is_undo:
            return NextTurn(turn, skipped, StopReason.MODELS_UNDO)
        else:
            return NextTurn(turn, skipped)
    return None


def for_person(store: Store, states: TurnStates, env: Mapping[str, str]) -> list[NextTurn]:
    """Return the turns that the user may mean by a bare `undo`, at most one for each agent.

    The agents are the most recent one that has a turn left to undo, and those that ran at the same time.
    """
    actors = KnownActors(env)
    choices: list[NextTurn] = []
    latest_start = newest_session_start = 0.0
    for agent_turns in sorted(
        turns.by_agent(store).values(), key=lambda agent_turns: agent_turns[-1].start, reverse=True
    ):
        agent = agent_turns[-1].agent
        # Skip an agent that had ended before the first choice's latest turn began. Also skip an agent whose turn counts
        # as part of the turn of the agent that started it.
        if (choices and actors.ended_before(agent, latest_start)) or review.is_part_of_another(store, agent_turns[-1]):
            continue
        is_earlier = bool(newest_session_start) and actors.ended_before(agent, newest_session_start)
        newest_session_start = newest_session_start or _start_of_last_session(agent_turns)
        choice = newest_undoable(store, states, agent_turns, "", env)
        if choice is None:
            continue
        choices.append(choice._replace(halt=StopReason.EARLIER_SESSION) if is_earlier else choice)
        latest_start = latest_start or agent_turns[-1].start
    in_current_sessions = [choice for choice in choices if choice.halt is not StopReason.EARLIER_SESSION]
    return in_current_sessions or choices[:1]


def earlier_undoable(store: Store, states: TurnStates, turn: Turn) -> Iterator[Turn]:
    """Yield the agent's earlier turns that still have edits to undo, newest first. Skip turns prompted by `undo`."""
    for earlier in reversed(turns.of(store, turn.agent)):
        if earlier.number < turn.number and not earlier.is_undo and states.of(earlier) is TurnState.CHANGES:
            yield earlier


def session_id(store: Store, agent: str, env: Mapping[str, str]) -> str:
    """Return the session id of a running agent, as `Turn.session` has it."""
    name = agent_names.session_of(agent)
    # Prefer the list of sessions to the newest recorded turn. In a repository other than the agent's own, its current
    # turn may not be recorded.
    for session in agent_names.sessions(env):
        if session.name == name and session.id:
            return session.id
    newest = turns.newest(store, agent)
    return newest.session if newest else ""


def _is_from_earlier_session(
    store: Store, turn: Turn, candidates: Sequence[Turn], actor: str, env: Mapping[str, str]
) -> bool:
    """Return true if the turn is from a session before that of ``actor``, or before the newest candidate's."""
    if actor:
        return turn.session != session_id(store, actor, env)
    agent_turns = [other for other in candidates if other.agent == turn.agent]
    if turn.session != agent_turns[-1].session:
        return True
    # If the undo names files or lines, the candidates can be turns of several agents. Another agent's session counts as
    # earlier only if it had ended before the newest session began.
    is_newest_agent = turn.agent == candidates[-1].agent
    return not is_newest_agent and KnownActors(env).ended_before(turn.agent, _start_of_last_session(candidates))


def _is_running(store: Store, turn: Turn, env: Mapping[str, str]) -> bool:
    if agent_states.read(env).of(turn.agent).state != "working":
        return False
    # A turn ends only when the agent's next turn begins, so the newest recorded turn has no end.
    if turn.end != math.inf:
        return TurnTimes(store, turn.agent).has_running_subagent(turn)
    # The agent is working, but perhaps on a later prompt that has not written anything in this repository.
    task = agent_tasks.of(env, turn.agent)
    return task is not None and task.turn_start <= turn.start


def _start_of_last_session(agent_turns: Sequence[Turn]) -> float:
    return min(turn.start for turn in agent_turns if turn.session == agent_turns[-1].session)

"""All actors of this machine: which of them has a name or a key, whether it works, and who waits for it."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from enum import Enum, auto
from functools import cached_property

from synapse_git.agents import agent_names, agent_tasks, running_calls
from synapse_git.agents.actor import OVER, Actor
from synapse_git.agents.agent_names import SUBAGENT
from synapse_git.base import hub_process
from synapse_git.base.bounded import trim
from synapse_git.base.versioned_files import Format, NewerFile

_CHOSEN_FORMAT = Format(version=1, max_bytes=4 << 20)
_MAX_CHOSEN = 1000
# How long a model may take from the end of its wait to its first call.
_WAKING_S = 30.0


class ActorState(Enum):
    """Whether anybody acts under a name."""

    OPEN = auto()
    # The last session under this chosen name has ended. Its script may go on, or start another.
    AWAY = auto()
    ENDED = auto()


class WorkState(Enum):
    """What an open session or subagent is doing."""

    # It is in a turn, or no hook tells of its turns.
    WORKING = "working"
    # Its turn is over, but it will go on by itself: it waits for a claim, or another part of its session works.
    WAITING = "waiting"
    # Nothing happens before the person's next prompt.
    IDLE = "idle"


class KnownActors:
    """Answers by name, where a subagent counts as its session. ``env`` leads to the hub's state directory.

    The hub passes its ``records``, which it keeps up to date. Others get the stored ones, read once at the first
    question. That may raise `HubUnreachable`, for a newer format. Only the hub knows subagents, and has ``waits``,
    which tells whether a session waits, and ``woken_at``, the Unix time at which its last wait ended.
    So a command asks `HubActors` for an `activity`.
    """

    def __init__(
        self,
        env: Mapping[str, str],
        records: Mapping[str, Actor] | None = None,
        waits: Callable[[str], bool] = lambda _: False,
        woken_at: Callable[[str], float] = lambda _: 0.0,
    ) -> None:
        self._env = env
        self._waits = waits
        self._woken_at = woken_at
        self._hubs_records = records

    def get(self, name: str) -> Actor | None:
        """Find the session with this name, or that of this subagent."""
        return self._records.get(agent_names.session_of(name))

    def key_of(self, name: str) -> str:
        """Return `Actor.key`. A subagent, and an agent without a session, is known by its name."""
        actor = self._records.get(name)
        return actor.key if actor else name

    def name_of(self, key: str) -> str:
        """Find the name of the agent with hooks that has this key; '' if it is unknown or forgotten."""
        for actor in list(self._records.values()):
            if actor.id and actor.key == key:
                return actor.name
        is_subagent = SUBAGENT in key and self.get(key) is not None
        return key if is_subagent or key in self._chosen else ""

    def state(self, name: str) -> ActorState:
        """Tell whether an agent has ended. A chosen name is open until a hook reports its end."""
        if not agent_names.is_session(name):
            is_open = self._chosen.get(agent_names.session_of(name), True)
            return ActorState.OPEN if is_open else ActorState.AWAY
        actor = self.get(name)
        if actor is None:
            return ActorState.ENDED
        # A stored record may be outdated, since no hub may be running.
        is_over = actor.is_over() if self._hubs_records is None else actor.pid == OVER
        return ActorState.ENDED if is_over else ActorState.OPEN

    def activity(self, name: str) -> WorkState:
        """Tell what an agent that has not ended is doing."""
        session = agent_names.session_of(name)
        if self.is_at_work(session):
            return WorkState.WORKING if self.is_in_turn(name) else WorkState.WAITING
        return WorkState.WAITING if self._waits(session) or self._is_waking(session) else WorkState.IDLE

    def activities(self) -> dict[str, WorkState]:
        """Tell the `activity` of each session and subagent that has not ended."""
        return {name: self.activity(name) for name in self.not_ended(list(self._records))}

    def is_idle(self, name: str) -> bool:
        """Is it an agent that has not ended, and does nothing before the person's next prompt?"""
        return self.state(name) is not ActorState.ENDED and self.activity(name) is WorkState.IDLE

    def subagents_of(self, session: str) -> list[str]:
        """Name the subagents of a session that have not finished."""
        return [name for name in list(self._records) if agent_names.acts_for(session, name)]

    def is_in_turn(self, name: str) -> bool:
        """Has this session or subagent a turn that has not ended? True if no hook tells of its turns."""
        task = agent_tasks.of(self._env, name)
        return task is None or task.working

    def is_at_work(self, session: str) -> bool:
        """Is the session or one of its subagents in a turn? An error stops subagents too, although no hook says so."""
        task = agent_tasks.of(self._env, session)
        if task is None or task.working:
            return True
        return not task.failed and any(map(self.is_in_turn, self.subagents_of(session)))

    def not_ended(self, names: Iterable[str]) -> list[str]:
        """Select the names under which somebody may still act."""
        return [name for name in names if self.state(name) is not ActorState.ENDED]

    def ended_before(self, name: str, at: float) -> bool:
        """Is it a session whose end was on record at that Unix time? A chosen name never ends for good."""
        if not agent_names.is_session(name):
            return False
        actor = self.get(name)
        return actor is None or (actor.pid == OVER and actor.written <= at)

    def has_preceded(self, name: str, later: Actor) -> bool:
        """Had the session ``name`` ended when ``later`` first began? A resume does not begin it anew."""
        earlier = self.get(name)
        ran_beside = earlier is not None and later.key in earlier.beside
        return self.ended_before(name, later.began) and not ran_beside

    def running_pass_after(self, earlier: Actor) -> Actor | None:
        """Find the open session that continues the loop of an ended one."""
        for actor in list(self._records.values()):
            if actor.has_loop_of(earlier) and not actor.is_over() and self.has_preceded(earlier.name, actor):
                return actor
        return None

    def is_awaited(self, actor: Actor) -> bool:
        """Is the foreground call that has started it still open?"""
        calls = running_calls.of(self._env, actor.starter) if actor.starter else ()
        return any(call.id == actor.starter_call and not call.background for call in calls)

    def starters(self, name: str) -> list[str]:
        """List the agents that wait for this one: its starter, the starter of that one, and so on.

        The last edits of a delegate may be judged after it has ended, so an ended one keeps its starter.
        """
        found: list[str] = []
        while (actor := self.get(name)) and actor.starter and actor.starter not in found:
            if actor.pid != OVER and not self.is_awaited(actor):
                break
            name = actor.starter
            found.append(name)
        return found

    def note_chosen(self, name: str, *, is_open: bool) -> None:
        """Store that a session under a chosen name has begun or ended. Only the hub calls this, under its lock."""
        if self._chosen.get(name) != is_open:
            self._chosen[name] = is_open
            trim(self._chosen, _MAX_CHOSEN)
            with suppress(OSError, NewerFile):
                _CHOSEN_FORMAT.write(self._chosen_file, {"is_open": self._chosen})

    def _is_waking(self, session: str) -> bool:
        """Has its wait just ended, and no hook has reported the turn that follows?"""
        woken_at = self._woken_at(session)
        if woken_at < time.time() - _WAKING_S:
            return False
        task = agent_tasks.of(self._env, session)
        return task is not None and task.since < woken_at

    @cached_property
    def _records(self) -> Mapping[str, Actor]:
        if self._hubs_records is not None:
            return self._hubs_records
        return {actor.name: actor for actor in agent_names.sessions(self._env)}

    @cached_property
    def _chosen(self) -> dict[str, bool]:
        """Without the file every chosen name counts as open, which protects its lines."""
        stored = None
        with suppress(NewerFile):
            stored = _CHOSEN_FORMAT.read(self._chosen_file).get("is_open")
        return stored if isinstance(stored, dict) else {}

    @property
    def _chosen_file(self) -> str:
        return f"{hub_process.state_dir(self._env)}/chosen-names.json"

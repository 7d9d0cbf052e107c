"""Look up the agent sessions ("actors") of this machine: which exist, what they are doing, and who waits for them.

A session usually has a generated name, such as ``claude-1``. A "chosen name" is one that the user has set, and several
sessions may use it in succession. A "turn" is an agent's work on one prompt.
"""

import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from enum import Enum, auto
from functools import cached_property

from synapse_git.agents import agent_names
from synapse_git.agents.actor import OVER, Actor
from synapse_git.agents.agent_names import SUBAGENT
from synapse_git.base import hub_process
from synapse_git.base.bounded import trim
from synapse_git.base.versioned_files import Format, NewerFile
lazy from synapse_git.agents import agent_tasks, running_calls

_CHOSEN_FORMAT = Format(version=1, max_bytes=4 << 20)
_MAX_CHOSEN = 1000
# How long a model may take from the end of its wait to its first tool call.
_WAKING_S = 30.0


class ActorState(Enum):
    """Whether anybody acts under a name."""

    OPEN = auto()
    # The last session under this chosen name has ended. Its script may go on, or start another.
    AWAY = auto()
    ENDED = auto()


class WorkState(Enum):
    """What an open session or subagent is doing."""

    # The agent is in a turn, or no hook reports its turns.
    WORKING = "working"
    # The agent's turn is over, but the agent will continue by itself. Either it waits for a claim, or another part of
    # its session is working.
    WAITING = "waiting"
    # The agent does nothing before the user's next prompt.
    IDLE = "idle"


class KnownActors:
    """A lookup of sessions by name, in which a subagent counts as its session.

    Only the hub (our background server) knows about subagents and waits. So a command that needs an `activity` uses
    `HubActors` instead.

    Args:
        env: the environment that locates the hub's state directory.
        records: the hub's own records, which it keeps up to date. Without them, the stored records are read once, at
            the first lookup. That may raise `HubUnreachable` for a newer format.
        waits: tells whether a session is waiting. Only the hub passes this.
        woken_at: returns the Unix time at which a session's last wait ended. Only the hub passes this.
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
        """Return the session with this name, or the session of this subagent. Return None if it is unknown."""
        return self._records.get(agent_names.session_of(name))

    def key_of(self, name: str) -> str:
        """Return the agent's `Actor.key`. For a subagent, or an agent without a session, the key is its name."""
        actor = self._records.get(name)
        return actor.key if actor else name

    def name_of(self, key: str) -> str:
        """Return the name of the agent that has this key, or '' if it is unknown or forgotten.

        Only agents that have our hooks are found.
        """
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
        # A stored record may be outdated, because the hub may not be running. So check the session's process too.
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
        """Return true if the agent has not ended, and will do nothing before the user's next prompt."""
        return self.state(name) is not ActorState.ENDED and self.activity(name) is WorkState.IDLE

    def subagents_of(self, session: str) -> list[str]:
        """Name the subagents of a session that have not finished."""
        return [name for name in list(self._records) if agent_names.acts_for(session, name)]

    def is_in_turn(self, name: str) -> bool:
        """Return true if this session or subagent is in a turn, or if no hook reports its turns."""
        task = agent_tasks.of(self._env, name)
        return task is None or task.working

    def is_at_work(self, session: str) -> bool:
        """Return true if the session or one of its subagents is in a turn."""
        task = agent_tasks.of(self._env, session)
        if task is None or task.working:
            return True
        # An error that ends the session's turn stops its subagents too, although no hook reports that.
        return not task.failed and any(map(self.is_in_turn, self.subagents_of(session)))

    def not_ended(self, names: Iterable[str]) -> list[str]:
        """Select the names under which somebody may still act."""
        return [name for name in names if self.state(name) is not ActorState.ENDED]

    def ended_before(self, name: str, at: float) -> bool:
        """Return true if ``name`` is a session whose end had been recorded by the Unix time ``at``.

        This is always false for a chosen name, which never ends for good.
        """
        if not agent_names.is_session(name):
            return False
        actor = self.get(name)
        return actor is None or (actor.pid == OVER and actor.written <= at)

    def has_preceded(self, name: str, later: Actor) -> bool:
        """Return true if the session ``name`` had ended when ``later`` first began.

        Resuming does not count as beginning.
        """
        earlier = self.get(name)
        # `beside` has the keys of the sessions that had begun before `earlier` ended.
        ran_beside = earlier is not None and later.key in earlier.beside
        return self.ended_before(name, later.began) and not ran_beside

    def running_pass_after(self, earlier: Actor) -> Actor | None:
        """Return the open session that is a later iteration of the same loop as the ended session ``earlier``.

        The iterations of a loop are unattended sessions with the same checkout and first prompt. Return None if there
        is no such session.
        """
        for actor in list(self._records.values()):
            if actor.has_loop_of(earlier) and not actor.is_over() and self.has_preceded(earlier.name, actor):
                return actor
        return None

    def is_awaited(self, actor: Actor) -> bool:
        """Return true if the foreground tool call that has started ``actor`` is still open."""
        calls = running_calls.of(self._env, actor.starter) if actor.starter else ()
        return any(call.id == actor.starter_call and not call.background for call in calls)

    def starters(self, name: str) -> list[str]:
        """List the agents that wait for this one: its starter, that agent's starter, and so on.

        A session's "starter" is the agent whose tool call started it. An ended session keeps its starter, because its
        last edits may be checked only after it has ended.
        """
        chain: list[str] = []
        while (actor := self.get(name)) and actor.starter and actor.starter not in chain:
            if actor.pid != OVER and not self.is_awaited(actor):
                break
            name = actor.starter
            chain.append(name)
        return chain

    def note_chosen(self, name: str, *, is_open: bool) -> None:
        """Store that a session under a chosen name has begun or ended. Only the hub calls this, under its lock."""
        if self._chosen.get(name) != is_open:
            self._chosen[name] = is_open
            trim(self._chosen, _MAX_CHOSEN)
            with suppress(OSError, NewerFile):
                _CHOSEN_FORMAT.write(self._chosen_file, {"is_open": self._chosen})

    def _is_waking(self, session: str) -> bool:
        """Return true if the session's wait has just ended, and no hook has reported its next turn yet."""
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
        """Map each chosen name to whether a session is open under it.

        If the file is missing, every chosen name counts as open, which keeps its uncommitted lines protected.
        """
        stored = _CHOSEN_FORMAT.read_or_empty(self._chosen_file).get("is_open")
        return stored if isinstance(stored, dict) else {}

    @property
    def _chosen_file(self) -> str:
        return f"{hub_process.state_dir(self._env)}/chosen-names.json"

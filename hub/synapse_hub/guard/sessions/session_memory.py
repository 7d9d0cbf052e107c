"""What each session has done, kept across restarts of the hub: where it worked, its subagents, its commands' times.

Only the hub reads these files. What commands need of a session is in its `Actor` record.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress

import msgspec

from synapse_git.agents.agent_names import session_of
from synapse_git.base import hub_process, texts, versioned_files
from synapse_git.base.versioned_files import Format, NewerFile

FORMAT = Format(version=1, max_bytes=4 << 20)
_MAX_COMMANDS = 2000
_MAX_WORKTREES = 1000
_MAX_FILE_NAME = 200
# File systems stamp files with a clock that is a little behind.
_CLOCK_STEP_MS = 20


class TurnLog(msgspec.Struct, frozen=True):
    """Where the program ``harness`` logs an agent's turns. ``subagent``: its id there."""

    harness: str
    transcript: str
    subagent: str


class AgentMemory(msgspec.Struct, frozen=True, omit_defaults=True):
    """What is remembered of a session or a subagent until it ends."""

    # The root of the checkout in which its last hook ran.
    whereabouts: str | None = None
    # The ids of the worktrees in which it has worked.
    worktrees: tuple[str, ...] = ()
    log: TurnLog | None = None
    # The processes that take part in its latest turn.
    turn_pids: tuple[int, ...] = ()
    # While that turn is no more than a prompt: a Unix time just before it. Otherwise 0.
    unanswered_since: float = 0.0
    # As in `Actor`, for a subagent or a chosen name. Those have no stored record.
    processes: tuple[tuple[int, str], ...] = ()
    places: tuple[str, ...] = ()
    made: tuple[str, ...] = ()
    began: float = 0.0


class _SessionFile(msgspec.Struct):
    session: str
    agents: dict[str, AgentMemory] = msgspec.field(default_factory=dict)
    # When each command began and ended, in Unix milliseconds.
    commands: list[tuple[int, int]] = msgspec.field(default_factory=list)


class SessionMemory:
    """One file for each session, rewritten at each change. Safe for several threads."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._folder = f"{hub_process.state_dir(env)}/session-memory"
        self._lock = threading.RLock()
        self._files: dict[str, _SessionFile] = {}
        for path in versioned_files.in_folder(self._folder):
            with suppress(NewerFile, msgspec.ValidationError):
                stored = msgspec.convert(FORMAT.read(path), _SessionFile)
                self._files[stored.session] = stored

    def agents(self) -> dict[str, AgentMemory]:
        """List all sessions and subagents that are remembered, by name."""
        agents: dict[str, AgentMemory] = {}
        with self._lock:
            for stored in self._files.values():
                agents |= stored.agents
        return agents

    def of(self, agent: str) -> AgentMemory:
        """Look up one agent. The result is empty if nothing is remembered."""
        return self._file_of(agent).agents.get(agent) or AgentMemory()

    def update(self, agent: str, **fields: object) -> None:
        """Set fields of an agent's `AgentMemory`. Most hooks change nothing, and then nothing is written."""
        with self._lock:
            known = self.of(agent)
            changed = msgspec.structs.replace(known, **fields)
            if changed != known:
                with self._changing(agent) as stored:
                    stored.agents[agent] = changed

    def add_worktree(self, agent: str, worktree: str) -> None:
        """Note that an agent with hooks has worked in the worktree with this id."""
        with self._lock:
            known = self._file_of(agent).agents.get(agent)
            if known and worktree not in known.worktrees:
                self.update(agent, worktrees=(*known.worktrees[-_MAX_WORKTREES:], worktree))

    def add_command(self, agent: str, began: float, ended: float) -> None:
        """Note when a command ran, in Unix seconds. That tells what the session has made outside of the checkouts."""
        with self._changing(agent) as stored:
            stored.commands.append((int(began * 1000), int(ended * 1000) + 1))
            del stored.commands[:-_MAX_COMMANDS]

    def ran_command_at(self, agent: str, instant: float) -> bool:
        """Did the agent's session, or one of its subagents, run a command at that Unix time?"""
        with self._lock:
            commands = self._file_of(agent).commands
            return any(began - _CLOCK_STEP_MS <= instant * 1000 <= ended for began, ended in commands)

    def end(self, agent: str) -> None:
        """Drop an agent that has ended, with its subagents. The commands stay, since a session may be resumed."""
        with self._changing(agent) as stored:
            stored.agents.pop(agent, None)
            if agent == stored.session:
                stored.agents.clear()

    def forget(self, session: str) -> None:
        """Delete all about a session, before another gets its name."""
        with self._lock, suppress(OSError, NewerFile):
            self._files.pop(session, None)
            FORMAT.remove(self._path(session))

    def _file_of(self, agent: str) -> _SessionFile:
        session = session_of(agent)
        return self._files.get(session) or _SessionFile(session)

    @contextmanager
    def _changing(self, agent: str) -> Iterator[_SessionFile]:
        with self._lock:
            stored = self._file_of(agent)
            yield stored
            self._files[stored.session] = stored
            with suppress(OSError, NewerFile):  # the running hub still knows it
                os.makedirs(self._folder, mode=0o700, exist_ok=True)
                # A power cut ends the sessions too, so no hook need wait for the disk.
                FORMAT.write(self._path(stored.session), msgspec.to_builtins(stored), sync=False)

    def _path(self, session: str) -> str:
        return f"{self._folder}/{texts.percent_encoded(session)[:_MAX_FILE_NAME]}.json"

"""Remember what each session has done: where it worked, its subagents, and when its commands ran.

This is stored on disk, so that it survives a restart of the hub. Only the hub reads these files. The data that commands
need about a session is in its `Actor` record instead.
"""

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
# File systems take their timestamps from a clock that lags slightly. Allow for this much lag.
_CLOCK_STEP_MS = 20


class TurnLog(msgspec.Struct, frozen=True):
    """The transcript file in which the agent program ``harness`` logs an agent's turns.

    ``subagent`` is the id that the program uses for the agent, if the agent is a subagent.
    """

    harness: str
    transcript: str
    subagent: str


class AgentMemory(msgspec.Struct, frozen=True, omit_defaults=True):
    """The data that is kept about a session or a subagent until it ends."""

    # The root of the checkout in which its last hook ran.
    whereabouts: str | None = None
    # The ids of the worktrees in which it has worked.
    worktrees: tuple[str, ...] = ()
    log: TurnLog | None = None
    # The processes that take part in its latest turn.
    turn_pids: tuple[int, ...] = ()
    # While the latest turn consists of nothing but its prompt, a Unix time just before that prompt. Otherwise 0.
    unanswered_since: float = 0.0
    # The same fields as in `Actor`. They are kept here for subagents and for explicitly named agents, which have no
    # stored `Actor` record.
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
    """The memory of all sessions. Each session has one file, which is rewritten on every change. Thread-safe."""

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
        with self._lock:
            return {**stored.agents for stored in self._files.values()}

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
        """Record when a command ran, in Unix seconds.

        These times show which files outside the checkouts the session has created.
        """
        with self._changing(agent) as stored:
            stored.commands.append((int(began * 1000), int(ended * 1000) + 1))
            del stored.commands[:-_MAX_COMMANDS]

    def ran_command_at(self, agent: str, instant: float) -> bool:
        """Return true if the agent's session or one of its subagents was running a command at this Unix time."""
        with self._lock:
            commands = self._file_of(agent).commands
            return any(began - _CLOCK_STEP_MS <= instant * 1000 <= ended for began, ended in commands)

    def end(self, agent: str) -> None:
        """Forget an ended agent and its subagents. Keep the command times, since a session may be resumed."""
        with self._changing(agent) as stored:
            stored.agents.pop(agent, None)
            if agent == stored.session:
                stored.agents.clear()

    def forget(self, session: str) -> None:
        """Delete everything about a session, before another session gets its name."""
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
            # If the file cannot be written, the running hub still has the data in memory.
            with suppress(OSError, NewerFile):
                os.makedirs(self._folder, mode=0o700, exist_ok=True)
                # Skip fsync, so that no hook waits for the disk. A power cut would end the sessions anyway.
                FORMAT.write(self._path(stored.session), msgspec.to_builtins(stored), sync=False)

    def _path(self, session: str) -> str:
        return f"{self._folder}/{texts.percent_encoded(session)[:_MAX_FILE_NAME]}.json"

"""The stored record of one who acts: a coding agent's session, whoever has started it.

`agent_names` finds and stores these records. `changes.uncommitted.relations` says what two actors are to each other.
"""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from synapse_git.base import hub_process, processes

OVER = -1
"""In the place of a process: the session has ended."""

_DAY_S = 86_400.0


class ActorKind(Enum):
    """How a session was started."""

    # By the person, or by a script that holds nothing for it.
    INDEPENDENT = auto()
    # By an agent's foreground call, which waits for it.
    DELEGATE = auto()
    # By the command of a `run`, whose claim it uses. If an agent's call waits for that run, it has a starter too.
    WORKER = auto()


class Actor(NamedTuple):
    """A session. Times are Unix seconds. Numbered names are used again, so lasting references use `key`."""

    name: str
    # What its program calls it. Empty for a subagent, and under a chosen name.
    id: str = ""
    # The process in which it acted last, and when that started; 0 and '' if unknown.
    pid: int = 0
    start: str = ""
    # The roots of the checkouts in which it was started, and of the worktrees that it has made.
    places: Sequence[str] = ()
    made: Sequence[str] = ()
    # When it began or was resumed, and when this record was stored. An ended session was last stored at its end.
    began: float = 0.0
    written: float = 0.0
    # The id that it had before /clear or a fork gave it another.
    first_id: str = ""
    # Of an ended session: the keys of those that had begun before its end.
    beside: Sequence[str] = ()
    # The agent, and the id of its call, that waits for this session.
    starter: str = ""
    starter_call: str = ""
    # The key of the one for whom it works: its starter, or else the holder of its run.
    parent: str = ""
    # An agent has started it, also if in the background. No person reads this chat.
    is_spawned: bool = False
    # The processes of the runs around it. Of the innermost run, the task and the key of the holder.
    runs: Sequence[str] = ()
    task: str = ""
    holder: str = ""
    # The holder's name, if the person's run has made it up.
    run_name: str = ""
    # Of an unattended session: a digest of its first prompt.
    request: str = ""
    # The session ids of its teammates that have processes of their own. They count as its subagents.
    teammates: Sequence[str] = ()
    # The PID and start of each further process that has it open, as in a second terminal.
    other_processes: Sequence[tuple[int, str]] = ()

    @property
    def key(self) -> str:
        """What identifies it for good: its first id, or its name if it has no id."""
        return self.first_id or self.id or self.name

    @property
    def kind(self) -> ActorKind:
        """How it was started. A worker's own delegate is inside the run, but is no worker."""
        if self.holder and self.parent == self.holder:
            return ActorKind.WORKER
        return ActorKind.DELEGATE if self.starter else ActorKind.INDEPENDENT

    @property
    def processes(self) -> list[tuple[int, str]]:
        """The PID and start of each process that it is recorded to run in."""
        return [(self.pid, self.start), *self.other_processes] if self.pid > 0 else []

    def running_processes(self) -> list[tuple[int, str]]:
        """Select those of `processes` that have not exited."""
        return [process for process in self.processes if processes.is_running(*process)]

    def with_processes(self, found: Sequence[tuple[int, str]]) -> Actor:
        """Replace `processes`. There must be at least one."""
        (pid, start), *others = dict.fromkeys(found)
        return self._replace(pid=pid, start=start, other_processes=tuple(others))

    def is_over(self) -> bool:
        """Check whether it has ended, even if no hub has noticed. Without a known process it ends after a day."""
        if self.pid:
            return self.pid == OVER or not (self.running_processes() or _is_in_sandbox())
        return self.written < time.time() - _DAY_S

    def may_use(self, owner: str, process: str) -> bool:
        """Do its runs lend it the claim with this owner and process?

        A made-up name exists only for its run, so what the script has claimed under that name is lent too.
        """
        if process:
            return process in self.runs
        return owner == self.run_name

    def is_sibling_of(self, other: Actor) -> bool:
        """Has one parent started both in one call, or both in the background?"""
        has_same_origin = (self.parent, self.starter_call) == (other.parent, other.starter_call)
        return bool(self.parent) and has_same_origin and self.name != other.name

    def has_task_of(self, other: Actor) -> bool:
        """Are both tries at the same task of a run, in one checkout?"""
        are_workers = self.kind is other.kind is ActorKind.WORKER
        return are_workers and (self.task, self.holder, self._home) == (other.task, other.holder, other._home)

    def has_loop_of(self, other: Actor) -> bool:
        """Are both passes of one loop: unattended, with the same first prompt, in one checkout?"""
        return bool(self.request) and (self.request, self._home) == (other.request, other._home)

    @property
    def _home(self) -> str:
        return self.places[0] if self.places else ""


def _is_in_sandbox() -> bool:
    """A sandbox may hide all other processes. There, only the hub's record says that a session has ended."""
    state = hub_process.state_dir(os.environ)
    return os.path.isdir(state) and not os.access(state, os.W_OK)

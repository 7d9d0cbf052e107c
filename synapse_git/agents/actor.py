"""`Actor`, the stored record of one session of a coding agent.

A session can be started by the user, by another agent, or within a "run". A run is one ``synapse-git run``, which holds
a claim on some files while its command executes. The "holder" of the run is whoever holds that claim.

`agent_names` finds and stores these records. `changes.uncommitted.relations` decides how two actors are related.
"""

import os
import time
from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from synapse_git.base import hub_process, processes

OVER = -1
"""The value of `Actor.pid` for a session that has ended."""

_DAY_S = 86_400.0


class ActorKind(Enum):
    """How a session was started."""

    # Started by the user, or by a script that holds no claim for the session.
    INDEPENDENT = auto()
    # Started by another agent's foreground tool call, which waits for the session. That agent is the "starter".
    DELEGATE = auto()
    # Started by the command of a run, and uses the run's claim. If an agent's tool call waits for that run, the session
    # has a starter too.
    WORKER = auto()


class Actor(NamedTuple):
    """One session of a coding agent. Times are Unix seconds.

    Names such as ``claude-1`` are reused for later sessions, so a lasting reference must use `key`.
    """

    name: str
    # The session id that the agent's program uses. It is empty for a subagent, and under a name that the user chose.
    id: str = ""
    # The process in which the session last acted, and that process's start time. They are 0 and '' if unknown.
    pid: int = 0
    start: str = ""
    # `places`: the roots of the checkouts in which the session was started. `made`: the worktrees that it has created.
    places: Sequence[str] = ()
    made: Sequence[str] = ()
    # When the session began or was resumed, and when this record was stored. For an ended session, `written` is its
    # end.
    began: float = 0.0
    written: float = 0.0
    # The session's original id, if /clear or a fork has given it another.
    first_id: str = ""
    # For an ended session, the keys of the sessions that had begun before it ended.
    beside: Sequence[str] = ()
    # The agent that waits for this session, and the id of the tool call in which it waits.
    starter: str = ""
    starter_call: str = ""
    # The key of whoever the session works for: its starter, or else the holder of its run.
    parent: str = ""
    # True if an agent has started the session, even in the background. No user reads such a chat.
    is_spawned: bool = False
    # The processes of the runs that enclose the session. `task` and `holder` (a key) belong to the innermost run.
    runs: Sequence[str] = ()
    task: str = ""
    holder: str = ""
    # The holder's name, if the user has started the run and the run has generated that name.
    run_name: str = ""
    # For an unattended session, a digest of its first prompt.
    request: str = ""
    # The session ids of this session's "teammates" (helper agents) that run in processes of their own. They count as
    # its subagents.
    teammates: Sequence[str] = ()
    # The PID and start time of each further process that has the session open, such as in a second terminal.
    other_processes: Sequence[tuple[int, str]] = ()

    @property
    def key(self) -> str:
        """Return the session's permanent identifier: its first id, or its name if it has no id."""
        return self.first_id or self.id or self.name

    @property
    def kind(self) -> ActorKind:
        """Return how the session was started. A delegate that a worker starts is inside the run, but is no worker."""
        if self.holder and self.parent == self.holder:
            return ActorKind.WORKER
        return ActorKind.DELEGATE if self.starter else ActorKind.INDEPENDENT

    @property
    def processes(self) -> list[tuple[int, str]]:
        """Return the PID and start time of each process in which the session is recorded to run."""
        return [(self.pid, self.start), *self.other_processes] if self.pid > 0 else []

    def running_processes(self) -> list[tuple[int, str]]:
        """Return the entries of `processes` that have not exited."""
        return [process for process in self.processes if processes.is_running(*process)]

    def with_processes(self, found: Sequence[tuple[int, str]]) -> Actor:
        """Return a copy whose `processes` are ``found``, which must not be empty."""
        (pid, start), *others = dict.fromkeys(found)
        return self._replace(pid=pid, start=start, other_processes=tuple(others))

    def is_over(self) -> bool:
        """Return true if the session has ended, even if the hub (our background server) has not noticed yet.

        A session without a known process counts as ended one day after its record was last stored.
        """
        # A sandbox may hide a running process, so a missing process proves the end only outside a sandbox.
        if self.pid:
            return self.pid == OVER or not (self.running_processes() or _is_in_sandbox())
        return self.written < time.time() - _DAY_S

    def may_use(self, owner: str, process: str) -> bool:
        """Return true if the session may use the claim with this ``owner`` and ``process``, through one of its runs.

        ``process`` identifies the run that holds the claim, as in `runs`. It is '' for a claim that no run holds.

        A name that a run has generated exists only for that run. So the session may also use any claim that the run's
        script has taken under that name.
        """
        if process:
            return process in self.runs
        return owner == self.run_name

    def is_sibling_of(self, other: Actor) -> bool:
        """Return true if one parent has started both sessions, in the same tool call or both in the background."""
        has_same_origin = (self.parent, self.starter_call) == (other.parent, other.starter_call)
        return bool(self.parent) and has_same_origin and self.name != other.name

    def has_task_of(self, other: Actor) -> bool:
        """Return true if both sessions are attempts at the same task of a run, in the same checkout."""
        are_workers = self.kind is other.kind is ActorKind.WORKER
        return are_workers and (self.task, self.holder, self._home) == (other.task, other.holder, other._home)

    def has_loop_of(self, other: Actor) -> bool:
        """Return true if both sessions are iterations of one loop.

        That means that both are unattended, and were started in the same checkout with the same first prompt.
        """
        return bool(self.request) and (self.request, self._home) == (other.request, other._home)

    @property
    def _home(self) -> str:
        return self.places[0] if self.places else ""


def _is_in_sandbox() -> bool:
    """Return true if this process seems to be sandboxed, because it cannot write to the state directory.

    A sandbox may hide all other processes. In a sandbox, only the hub's record can tell that a session has ended.
    """
    state = hub_process.state_dir(os.environ)
    return os.path.isdir(state) and not os.access(state, os.W_OK)

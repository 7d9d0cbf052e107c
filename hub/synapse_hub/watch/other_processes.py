"""Find an agent's commands and background jobs in the process table."""

import os
from contextlib import suppress
from typing import NamedTuple

import psutil

from synapse_git.base import process_table, processes, repo_paths
from synapse_git.base.processes import START_PRECISION_S

# A process whose command line contains one of these belongs to synapse-git itself.
_OWN = ("agent-hook", "synapse_hub", "synapse_hooks.start_hub")


class Descendant(NamedTuple):
    """A descendant of an agent's process. Its times are approximate, and in Unix seconds.

    Attributes:
        start: a token that distinguishes it from a later process with the same PID (see `processes.Process`).
        began: when it started.
        parent_began: when its parent started, or 0 if the parent is the agent's process.
    """

    pid: int
    start: str
    began: float
    parent_began: float
    command_line: list[str]

    @property
    def is_child(self) -> bool:
        return not self.parent_began

    def heads_tree_since(self, at: float) -> bool:
        """Return true if this process is the top of a process tree that was started since the time ``at``.

        Its parent is then the agent or another older process, such as a shell that the agent keeps open.
        """
        return self.parent_began < at - START_PRECISION_S <= self.began


def descendants(agent_pid: int, since: float) -> list[Descendant]:
    """Return the agent's descendants that were started since the Unix time ``since``, except for our own hooks."""
    below = []
    with suppress(psutil.Error, OSError):
        below = psutil.Process(agent_pid).children(recursive=True)
    started = []
    for process in below:
        with suppress(psutil.Error, OSError):
            began = _started_at(process.pid)
            if (
                began >= since - START_PRECISION_S
                and not _is_ours(process)
                and (known := processes.look_up(process.pid))
            ):
                parent_began = 0.0 if known.parent == agent_pid else _started_at(known.parent)
                line = processes.command_line(process.pid)
                started.append(Descendant(process.pid, known.start, began, parent_began, line))
    return started


def snapshot() -> frozenset[int]:
    return frozenset(psutil.pids())


def left_running(before: frozenset[int], root: str, agent_pid: int) -> list[tuple[int, str]]:
    """Return the PID and start token of each process that has appeared since the snapshot ``before``.

    Only processes that descend from the agent, or whose working directory is in the checkout at ``root``, are included.
    """
    running = []
    for pid in snapshot() - before:
        with suppress(psutil.Error, OSError):
            process = psutil.Process(pid)
            lineage = [process, *process.parents()]
            new_in_lineage = [member for member in lineage if member.pid not in before]
            if os.getpid() in (member.pid for member in lineage) or any(map(_is_ours, new_in_lineage)):
                continue
            is_relevant = agent_pid in (member.pid for member in lineage) or repo_paths.covers(root, process.cwd())
            if is_relevant and (known := processes.look_up(pid)):
                running.append((pid, known.start))
    return running


def shell_started_at(pid: int, agent_pid: int) -> float | None:
    """Return when the agent started the command that ``pid`` belongs to, or None if the agent did not start it."""
    with suppress(psutil.Error, OSError):
        process = psutil.Process(pid)
        for one in (process, *process.parents()):
            if one.ppid() == agent_pid:
                return _started_at(one.pid) - START_PRECISION_S
    return None


def _started_at(pid: int) -> float:
    """Return the Unix time at which the process started. Raises: psutil.Error.

    This avoids psutil's start time. On Linux that is up to a second early, because psutil rounds the boot time down.
    """
    began = processes.started_at(pid)
    if began is None:
        raise psutil.NoSuchProcess(pid)
    return began


def _is_ours(process: psutil.Process) -> bool:
    return any(name in word for word in process_table.SafeProcess(process.pid).cmdline() for name in _OWN)

"""What the process table says about an agent's commands and background jobs."""

from __future__ import annotations

import os
from contextlib import suppress
from typing import NamedTuple

import psutil

from synapse_git.base import process_table, processes, repo_paths
from synapse_git.base.processes import START_PRECISION_S

_OWN = ("agent-hook", "synapse_hub", "start_hub.py")


class Descendant(NamedTuple):
    """A process below an agent's. ``start``: see `processes.Process`. Times are Unix seconds, and not exact.

    ``parent_began``: 0 for a child of the agent's process.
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
        """Was it started since then, by the agent or by an older process, such as a shell that the agent keeps?"""
        return self.parent_began < at - START_PRECISION_S <= self.began


def descendants(agent_pid: int, since: float) -> list[Descendant]:
    """Those that were started since that Unix time, without our own hooks."""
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
    """PID and start of the processes that are new since ``before``, in the checkout or below the agent."""
    found = []
    for pid in snapshot() - before:
        with suppress(psutil.Error, OSError):
            process = psutil.Process(pid)
            family = [process, *process.parents()]
            new = [one for one in family if one.pid not in before]
            if os.getpid() in (one.pid for one in family) or any(map(_is_ours, new)):
                continue
            is_its = agent_pid in (one.pid for one in family) or repo_paths.covers(root, process.cwd())
            if is_its and (known := processes.look_up(pid)):
                found.append((pid, known.start))
    return found


def shell_started_at(pid: int, agent_pid: int) -> float | None:
    """When the agent started the command that ``pid`` belongs to; None if it is not below the agent."""
    with suppress(psutil.Error, OSError):
        process = psutil.Process(pid)
        for one in (process, *process.parents()):
            if one.ppid() == agent_pid:
                return _started_at(one.pid) - START_PRECISION_S
    return None


def _started_at(pid: int) -> float:
    """On Linux psutil's time is up to a second early, since it rounds the boot time down. Raises: psutil.Error."""
    began = processes.started_at(pid)
    if began is None:
        raise psutil.NoSuchProcess(pid)
    return began


def _is_ours(process: psutil.Process) -> bool:
    return any(name in word for word in process_table.SafeProcess(process.pid).cmdline() for name in _OWN)

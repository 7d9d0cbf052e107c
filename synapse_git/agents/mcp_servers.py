"""Which program has started which MCP server, so that a commit in that program's shell can pass the server's claims.

The program does not get the agent's name: it may be an editor, in whose terminal the person types too.
"""

from __future__ import annotations

import os
from collections import defaultdict
from collections.abc import Mapping
from contextlib import suppress

from synapse_git.agents import running_calls
from synapse_git.base import hub_process, processes, versioned_files
from synapse_git.base.versioned_files import Format, NewerFormat

FORMAT = Format(version=1, max_bytes=4096)
_LAUNCHERS = ("uv", "uvx")
_SHELLS = ("sh", "bash", "dash", "zsh")


def register(env: Mapping[str, str], agent: str) -> None:
    """Record that this process serves ``agent``. The record outlasts it, as its claims do. Raises: OSError."""
    folder = _folder(env)
    os.makedirs(folder, mode=0o700, exist_ok=True)
    for path in versioned_files.in_folder(folder):
        with suppress(NewerFormat):
            if _is_outdated(FORMAT.read(path), agent):
                FORMAT.remove(path)
    record = {"agent": agent, "server": _identity(os.getpid()), "parent": _identity(_parent_program())}
    FORMAT.write(f"{folder}/{os.getpid()}.json", record)


def agents_above(env: Mapping[str, str], pid: int) -> frozenset[str]:
    """The agents of the nearest ancestor of ``pid`` that has started servers. Raises: NewerFormat."""
    by_parent = defaultdict[int, set[str]](set)
    for path in versioned_files.in_folder(_folder(env)):
        match FORMAT.read(path):
            case {"agent": str(agent), "parent": [int(parent), str(start)]} if processes.is_running(parent, start):
                by_parent[parent].add(agent)
    if not by_parent:
        return frozenset()
    ancestors, _ = running_calls.ancestry(pid, 0)
    for ancestor in ancestors:
        if ancestor in by_parent:
            return frozenset(by_parent[ancestor])
    return frozenset()


def _is_outdated(record: Mapping[str, object], new_agent: str) -> bool:
    """Is its program gone, or does a new server take the name of its stopped one?"""
    if not _is_running(record.get("parent")):
        return True
    return record.get("agent") == new_agent and not _is_running(record.get("server"))


def _is_running(identity: object) -> bool:
    match identity:
        case [int(pid), str(start)]:
            return processes.is_running(pid, start)
    return False


def _identity(pid: int) -> tuple[int, str]:
    process = processes.look_up(pid)
    return pid, process.start if process else ""


def _parent_program() -> int:
    """The PID of the program that has started this server, perhaps through ``uvx`` or ``sh -c``."""
    pid = os.getppid()
    while pid > 1 and (process := processes.look_up(pid)):
        parent, _, program = process
        runs_one_line = program in _SHELLS and not {"-c", "-lc"}.isdisjoint(processes.command_line(pid))
        if program not in _LAUNCHERS and not runs_one_line:
            break
        pid = parent
    return pid


def _folder(env: Mapping[str, str]) -> str:
    return f"{hub_process.state_dir(env)}/mcp-servers"

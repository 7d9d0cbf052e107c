"""Notice when an agent's program runs hooks other than ours, so that what they write is not called the person's.

No event reports them. The agent's settings tell which there are, and the process table tells how long they run.
"""

from __future__ import annotations

import json
import math
import os
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any

from synapse_git.agents import own_hooks
from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import files, processes
from synapse_git.history.attribution.hook_windows import HookWindow
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.transport import receipts
from synapse_hub.threads import in_thread
from synapse_hub.watch import other_processes

_MAX_SETTINGS_BYTES = 1 << 20
_POLL_S = 0.05
# Hooks that run one after another leave gaps of up to this length.
_GAP_S = 0.3
_LONGEST_S = 600.0


def commands(event: AgentEvent, root: str, env: Mapping[str, str]) -> list[str]:
    """List the other commands that the user's and the project's settings have for this event."""
    program = PROGRAMS[event.harness]
    if program.script or event.moment is Moment.QUESTION:  # its hooks only decide or notify
        return []
    paths = [program.users({**os.environ, **env})]
    paths += [f"{root}/{name}" for name in (program.project, program.untracked) if name]
    found: list[str] = []
    for path in paths:
        entries = _hooks_in(path, files.stamp(path)).get(event.hook_name)
        found += _matching_commands(entries, event.hook_subject)
    return [command for command in found if f"/synapse-git/{own_hooks.LAUNCHER}" not in command]


def watch(agent: str, root: str, agent_pid: int, own_hook_pid: int, hooks: Sequence[str]) -> HookWindow:
    """Open a window at the start of our own hook. A thread closes it once that and ``hooks`` have exited."""
    began = processes.started_at(own_hook_pid) if own_hook_pid else None
    window = HookWindow(agent, os.path.realpath(root), began or receipts.current().arrived_at)
    in_thread(_close_at_exit, window, agent_pid, own_hook_pid, hooks)
    return window


@lru_cache(maxsize=256)
def _hooks_in(path: str, _stamp: files.Stamp) -> dict[str, Any]:
    try:
        hooks = json.loads(files.read(path, _MAX_SETTINGS_BYTES))["hooks"]
    except (OSError, ValueError, LookupError, TypeError, RecursionError):
        return {}
    return hooks if isinstance(hooks, dict) else {}


def _matching_commands(entries: object, subject: str) -> Iterator[str]:
    for entry in entries if isinstance(entries, list) else ():
        match entry:
            case {"matcher": str(matcher)} if not _matches(matcher, subject):
                pass
            case {"hooks": group}:
                yield from _matching_commands(group, subject)
            case {"command": str(command)} | {"bash": str(command)}:
                yield command


def _matches(matcher: str, subject: str) -> bool:
    try:
        return not subject or bool(re.search(matcher, subject))
    except re.error:  # such as "*", which stands for all
        return True


def _close_at_exit(window: HookWindow, agent_pid: int, own_hook_pid: int, hooks: Sequence[str]) -> None:
    marks = [_mark(command) for command in hooks]
    deadline = time.monotonic() + _LONGEST_S
    try:
        while time.monotonic() < deadline and time.time() < window.ended + _GAP_S:
            is_ours_running = bool(own_hook_pid) and processes.is_running(own_hook_pid, "")
            running = [own_hook_pid] if is_ours_running else _hook_processes(agent_pid, window.began, marks)
            window.ended = math.inf if running else min(window.ended, time.time() + _POLL_S)
            time.sleep(_POLL_S)
            # This is far cheaper than reading the process table again.
            while any(map(processes.look_up, running)) and time.monotonic() < deadline:
                time.sleep(_POLL_S)
    finally:
        window.ended = min(window.ended, time.time())


def _hook_processes(agent_pid: int, since: float, marks: Sequence[str]) -> list[int]:
    """Find the hooks among the agent's new children, which include MCP servers too."""
    found = []
    for process in other_processes.descendants(agent_pid, since) if agent_pid else ():
        line = " ".join(process.command_line)
        if process.is_child and any(mark in line for mark in marks):
            found.append(process.pid)
    return found


def _mark(command: str) -> str:
    """Choose a word by which a hook's process is known, also once the shell has replaced itself with the last program.

    That is its second plain word if it has one: a launcher such as `npx` runs under another name.
    """
    last_command = re.split(r"&&|\|\||[;\n]", command.strip())[-1]
    without_redirections = re.split(r"\d?[<>]", last_command)[0]
    names = [os.path.basename(word.strip("\"'")) for word in without_redirections.split()]
    plain = [name for name in names if re.fullmatch(r"\w[\w.:-]{2,}", name)]
    return plain[:2][-1] if plain else command

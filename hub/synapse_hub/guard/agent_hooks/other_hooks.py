"""Detect when an agent program runs hooks other than ours, so that their edits are not attributed to the user.

Say the user has configured a hook that runs a formatter. No event tells us about that hook. `commands` finds such hooks
in the agent's settings, and `watch` finds out from the process table how long they run.
"""

import math
import os
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Any

from synapse_git.agents import own_hooks
from synapse_git.agents.programs import PROGRAMS
from synapse_git.base import files, processes, versioned_files
from synapse_git.history.attribution.hook_windows import HookWindow
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment
from synapse_hub.guard.transport import receipts
from synapse_hub.threads import in_uncounted_thread
from synapse_hub.watch import other_processes

_MAX_SETTINGS_BYTES = 1 << 20
_POLL_S = 0.05
# Hooks that run one after another leave gaps of up to this length.
_GAP_S = 0.3
_LONGEST_S = 600.0


def commands(event: AgentEvent, root: str, env: Mapping[str, str]) -> list[str]:
    """List the other commands that the user's and the project's settings have for this event."""
    program = PROGRAMS[event.harness]
    # We do not look for other hooks in a program that we extend with a script. Hooks on a question to the user only
    # decide or notify, and write no files.
    if program.script or event.moment is Moment.QUESTION:
        return []
    paths = [program.users({**os.environ, **env})]
    paths += [f"{root}/{name}" for name in (program.project, program.untracked) if name]
    found: list[str] = []
    for path in paths:
        entries = _hooks_in(path, files.stamp(path)).get(event.hook_name)
        found += _matching_commands(entries, event.hook_subject)
    return [command for command in found if f"/synapse-git/{own_hooks.LAUNCHER}" not in command]


def watch(agent: str, root: str, agent_pid: int, own_hook_pid: int, hooks: Sequence[str]) -> HookWindow:
    """Return the time window in which ``hooks`` may be writing. It begins at the start of our own hook.

    A background thread closes the window once our hook and all of ``hooks`` have exited.
    """
    began = processes.started_at(own_hook_pid) if own_hook_pid else None
    window = HookWindow(agent, os.path.realpath(root), began or receipts.current().arrived_at)
    in_uncounted_thread(_close_at_exit, window, agent_pid, own_hook_pid, hooks)
    return window


@lru_cache(maxsize=256)
def _hooks_in(path: str, _stamp: files.Stamp) -> dict[str, Any]:
    """Return the ``hooks`` object of a settings file. ``_stamp`` makes the cache miss once the file has changed."""
    hooks = versioned_files.read_object(path, _MAX_SETTINGS_BYTES).get("hooks")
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
    """Poll until no hook has been running for `_GAP_S`, or for at most `_LONGEST_S`. Then close the window."""
    keywords = [_keyword(command) for command in hooks]
    deadline = time.monotonic() + _LONGEST_S
    try:
        while time.monotonic() < deadline and time.time() < window.ended + _GAP_S:
            is_ours_running = bool(own_hook_pid) and processes.is_running(own_hook_pid, "")
            running = [own_hook_pid] if is_ours_running else _hook_processes(agent_pid, window.began, keywords)
            window.ended = math.inf if running else min(window.ended, time.time() + _POLL_S)
            time.sleep(_POLL_S)
            # Polling the known processes is far cheaper than reading the whole process table again.
            while any(map(processes.look_up, running)) and time.monotonic() < deadline:
                time.sleep(_POLL_S)
    finally:
        window.ended = min(window.ended, time.time())


def _hook_processes(agent_pid: int, since: float, keywords: Sequence[str]) -> list[int]:
    """Return the PIDs of the hooks among the agent's new child processes. Other children may be MCP servers."""
    found = []
    for process in other_processes.descendants(agent_pid, since) if agent_pid else ():
        line = " ".join(process.command_line)
        if process.is_child and any(keyword in line for keyword in keywords):
            found.append(process.pid)
    return found


def _keyword(command: str) -> str:
    """Choose a word of a hook's command by which to recognize its process.

    The word comes from the last program of the line, because the shell may replace itself with that program. We prefer
    the second plain word, because a launcher such as `npx` runs under another name.

    >>> _keyword("cd web && npx prettier --write . 2>/dev/null")
    'prettier'
    """
    last_command = re.split(r"&&|\|\||[;\n]", command.strip())[-1]
    without_redirections = re.split(r"\d?[<>]", last_command)[0]
    names = [os.path.basename(word.strip("\"'")) for word in without_redirections.split()]
    plain = [name for name in names if re.fullmatch(r"\w[\w.:-]{2,}", name)]
    return plain[:2][-1] if plain else command

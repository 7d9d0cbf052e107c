"""Find the worktree of a Qwen Code subagent. Its hooks name only the session's directory.

The call that starts a subagent says whether it gets a worktree, but not which: that is made afterwards, under a random
name. So it is the one that has appeared since, and is no other subagent's.
"""

from __future__ import annotations

import os
import threading
from contextlib import suppress
from dataclasses import dataclass

from synapse_git.base import files, layout
from synapse_git.base.bounded import trim
from synapse_git.repo import checkout
from synapse_hub.guard.dialects.agent_event import AgentEvent, Spawn

_MAX_SUBAGENTS = 1000
_MAX_ID_BYTES = 200


@dataclass
class _Subagent:
    """``earlier``: the worktrees from before its start. ``worktree``: its own, once that is known."""

    is_isolated: bool
    earlier: set[str]
    worktree: str


class HiddenWorktrees:
    """Kept in memory only. Safe for several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        # By session and the id of the starting call, with which the subagent's id ends.
        self._subagents: dict[tuple[str, str], _Subagent] = {}

    def expect(self, event: AgentEvent, spawn: Spawn) -> None:
        """The call of ``event`` is about to start a subagent."""
        worktree = ""
        if spawn.directory:
            worktree = os.path.realpath(os.path.join(event.directory, spawn.directory))
        elif event.subagent and not spawn.is_isolated and not event.hides_directory:
            worktree = event.directory
        subagent = _Subagent(spawn.is_isolated, _worktrees_of_session(event), worktree)
        with self._lock:
            self._subagents[event.session, spawn.call] = subagent
            trim(self._subagents, _MAX_SUBAGENTS)

    def locate(self, event: AgentEvent) -> tuple[AgentEvent, set[str]]:
        """A subagent's event with its true directory. If that is unknown, also the worktrees where it may be."""
        with self._lock:
            subagent = self._find(event)
            taken = {other.worktree for other in self._subagents.values()}
        if subagent and not subagent.is_isolated and not subagent.worktree:
            return event, set()
        if subagent is None:  # it was started before this hub
            possible = _worktrees_of_session(event) - taken
            return event._replace(hides_directory=bool(possible)), possible
        if not subagent.worktree:
            possible = _worktrees_of_session(event) - taken - subagent.earlier
            possible = _named_by(event, possible) or possible
            if len(possible) != 1:
                return event._replace(hides_directory=True), possible
            subagent.worktree = possible.pop()
        if event.names_directory or not os.path.isdir(subagent.worktree):
            return event, set()
        return event._replace(directory=subagent.worktree), set()

    def _find(self, event: AgentEvent) -> _Subagent | None:
        own = event.session, event.subagent
        if own not in self._subagents:
            for session, call in reversed(self._subagents):
                if session == event.session and (not call or event.subagent.endswith(f"-{call}")):
                    self._subagents[own] = self._subagents.pop((session, call))
                    break
        return self._subagents.get(own)


def _named_by(event: AgentEvent, worktrees: set[str]) -> set[str]:
    """Those that the call edits or runs in. A subagent is told only of its own."""
    named = set()
    for path in (event.directory, *event.edited_paths):
        named.add(layout.root_around(os.path.realpath(path)))
    return named & worktrees


def _worktrees_of_session(event: AgentEvent) -> set[str]:
    """The worktrees that Qwen Code has made for subagents, except those that it has marked as another session's."""
    found: set[str] = set()
    root = layout.root_around(event.directory)
    if not root:
        return found
    for git_dir in checkout.every(layout.common_dir(layout.git_dir_of(root))):
        with suppress(OSError):
            worktree = os.path.realpath(checkout.linked(git_dir))
            if "/.qwen/worktrees/agent-" in worktree and _marked_session(worktree) in ("", event.session):
                found.add(worktree)
    return found


def _marked_session(worktree: str) -> str:
    with suppress(OSError):
        return os.fsdecode(files.read(f"{worktree}/.qwen-session", _MAX_ID_BYTES)).strip()
    return ""

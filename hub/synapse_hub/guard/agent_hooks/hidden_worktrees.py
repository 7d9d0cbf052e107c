"""Find the worktree in which a subagent of Qwen Code works. Its hooks name only the session's directory.

The tool call that starts a subagent says whether the subagent is "isolated", which means that it gets its own worktree.
The call does not say which worktree, because that is created afterwards, under a random name. So we look for a worktree
that has appeared since the call, and that belongs to no other subagent. If there are several, the subagent must name
its directory.
"""

import os
import re
import threading
from dataclasses import dataclass

from synapse_git.base import files, layout
from synapse_git.base.bounded import trim
from synapse_git.repo import checkout
from synapse_hub.guard.calls.intent.call_intent import read_intent
from synapse_hub.guard.denial import Denied, Explanation
from synapse_hub.guard.dialects.agent_event import AgentEvent, Moment, Spawn
from synapse_hub.shell import parser

_MAX_SUBAGENTS = 1000
_MAX_ID_BYTES = 200
_ABSOLUTE_CD = re.compile(r"""\s*cd\s+["']?/""")


@dataclass
class _Subagent:
    """What we know about where one subagent works.

    Attributes:
        is_isolated: whether it gets its own worktree. None if this hub has not seen the subagent start.
        earlier: the worktrees that existed before it started.
        worktree: its worktree, or '' while that is unknown.
        was_asked: whether we have told it to name its directory.
    """

    is_isolated: bool | None
    earlier: set[str]
    worktree: str
    was_asked: bool = False


class HiddenWorktrees:
    """Tracks the worktree of each subagent, in memory only. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        # The key is first (session, id of the starting call). At the subagent's first hook it becomes (session, id of
        # the subagent). The subagent's id ends with the id of the call.
        self._subagents: dict[tuple[str, str], _Subagent] = {}

    def expect(self, event: AgentEvent, spawn: Spawn) -> None:
        """Note that the tool call of ``event`` is about to start a subagent."""
        worktree = ""
        if spawn.directory:
            worktree = os.path.realpath(os.path.join(event.directory, spawn.directory))
        elif event.subagent and not spawn.is_isolated and not event.hides_directory:
            worktree = event.directory
        subagent = _Subagent(spawn.is_isolated, _worktrees_of_session(event), worktree)
        with self._lock:
            self._subagents[event.session, spawn.call] = subagent
            trim(self._subagents, _MAX_SUBAGENTS)

    def locate(self, event: AgentEvent) -> AgentEvent:
        """Return a subagent's event with the directory in which the subagent really works.

        If we cannot tell which worktree that is, the event is marked with ``hides_directory`` instead.
        """
        with self._lock:
            subagent = self._find(event)
            taken = {other.worktree for other in self._subagents.values()}
        if subagent.is_isolated is not False and not subagent.worktree:
            possible = _worktrees_of_session(event) - taken - subagent.earlier
            named = _named_worktrees(event)
            if subagent.is_isolated and len(possible) == 1:
                subagent.worktree = possible.pop()
            elif possible and not named:
                event = event._replace(hides_directory=True)
                subagent.was_asked = subagent.was_asked or _needs_directory(event)
                return event
            elif possible and not (subagent.is_isolated or subagent.was_asked):
                # The subagent may only be visiting the worktree that it names, as a reviewer would.
                return event
            elif len(named & possible) == 1:
                # Qwen Code tells a subagent only about its own worktree, so the named one must be that.
                (subagent.worktree,) = named & possible
            elif subagent.is_isolated is None:
                subagent.is_isolated = False
        # `names_directory` means that the event's directory comes from an argument of this call, and so is right.
        if event.names_directory or not os.path.isdir(subagent.worktree):
            return event
        return event._replace(directory=subagent.worktree)

    def _find(self, event: AgentEvent) -> _Subagent:
        """Return the record of the event's subagent. At its first hook, take over the record of its starting call."""
        key = event.session, event.subagent
        if key not in self._subagents:
            subagent = _Subagent(None, set(), "")
            for session, call in reversed(self._subagents):
                if session == event.session and (not call or event.subagent.endswith(f"-{call}")):
                    subagent = self._subagents.pop((session, call))
                    break
            self._subagents[key] = subagent
            trim(self._subagents, _MAX_SUBAGENTS)
        return self._subagents[key]


def require_directory(event: AgentEvent) -> None:
    """Refuse a command that may write, if `locate` could not tell where it runs. Raises: Denied, TooComplex."""
    if _needs_directory(event):
        reason = "Qwen Code does not say in which of its worktrees you work, so this command cannot be checked."
        way = "Repeat it once with the absolute path of your working directory in front:  cd /PATH && COMMAND"
        raise Denied(Explanation(reason, (way,)))


def _needs_directory(event: AgentEvent) -> bool:
    is_hidden_command = event.moment is Moment.BEFORE and event.hides_directory and bool(event.command)
    return is_hidden_command and read_intent(event).may_write


def _named_worktrees(event: AgentEvent) -> set[str]:
    """Return the roots of the worktrees that the call names.

    A call names the files that it edits. It also names the directory in which it runs, if that directory is given
    explicitly, as in `cd /PATH && COMMAND`.
    """
    paths = event.edited_paths
    if event.names_directory:
        paths.append(event.directory)
    elif _ABSOLUTE_CD.match(event.command):
        for command in parser.read(event.command, event.directory)[:1]:
            paths.append(command.directory or "/")
    return {layout.root_around(os.path.realpath(path)) for path in paths}


def _worktrees_of_session(event: AgentEvent) -> set[str]:
    """Return the worktrees that Qwen Code has made for subagents, except those marked as another session's."""
    root = layout.root_around(event.directory)
    if not root:
        return set()
    linked = checkout.linked_roots(layout.common_dir(layout.git_dir_of(root))).values()
    of_subagents = [path for path in map(os.path.realpath, linked) if "/.qwen/worktrees/agent-" in path]
    return {path for path in of_subagents if _marked_session(path) in ("", event.session)}


def _marked_session(worktree: str) -> str:
    return os.fsdecode(files.read_or_empty(f"{worktree}/.qwen-session", _MAX_ID_BYTES)).strip()

"""What the guard has to tell each agent in the answer to its next hook. Kept in memory only."""

from __future__ import annotations

import threading
import time
from collections.abc import Collection

from synapse_git.base.bounded import trim
from synapse_hub.guard.sessions import tokens

_MAX_AGENTS = 1000
_MAX_NOTICES = 10
_MAX_REMEMBERED = 10_000
_MAX_NOTICE_TOKENS = tokens.MAX_PER_ANSWER // 2
# Our own report and the hub's notice of the same change are at most this far apart.
_SAME_CHANGE_S = 60.0


class Notices:
    """By agent, oldest first. Safe for several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiting: dict[str, dict[str, str]] = {}
        self._said: dict[str, dict[str, None]] = {}
        # By agent: when it was told of a loss in each path, in Unix seconds.
        self._losses: dict[str, dict[str, float]] = {}
        # The paths whose loss a waiting notice reports, by its agent and its key.
        self._waiting_losses: dict[tuple[str, str], frozenset[str]] = {}
        # By agent: when the last change of each path was made that needs no further notice.
        self._changes: dict[str, dict[str, float]] = {}

    def first(self, agent: str, about: str) -> bool:
        """Is ``agent`` told of that for the first time?"""
        with self._lock:
            said = self._said.setdefault(agent, {})
            is_first = about not in said
            said[about] = None
            trim(said, _MAX_REMEMBERED)
            trim(self._said, _MAX_AGENTS)
            return is_first

    def add(self, agent: str, text: str, about: str = "", *, lost: Collection[str] = (), is_back: bool = False) -> None:
        """It replaces what waits ``about`` the same thing.

        ``lost``: the paths whose loss it reports; ``is_back``: it also says that they were put back.
        """
        with self._lock:
            waiting = self._waiting.setdefault(agent, {})
            waiting[about or text] = tokens.cut(text, _MAX_NOTICE_TOKENS)
            trim(waiting, _MAX_NOTICES)
            trim(self._waiting, _MAX_AGENTS)
            if lost:
                losses = self._losses.setdefault(agent, {})
                losses.update(dict.fromkeys(lost, time.time()))
                trim(losses, _MAX_REMEMBERED)
                trim(self._losses, _MAX_AGENTS)
            if lost and not is_back:
                self._waiting_losses[agent, about or text] = frozenset(lost)
                trim(self._waiting_losses, _MAX_AGENTS)

    def withdraw_losses(self, restored: Collection[str]) -> None:
        """These paths are back. An agent that has not read of their loss yet would recover them a second time."""
        with self._lock:
            for (agent, key), paths in [*self._waiting_losses.items()]:
                if paths.issubset(restored):
                    del self._waiting_losses[agent, key]
                    self._waiting.get(agent, {}).pop(key, None)

    def take(self, agent: str, room: int) -> list[str]:
        """The oldest notices that fit into ``room`` tokens. The others go on waiting."""
        with self._lock:
            waiting, taken = self._waiting.get(agent, {}), list[str]()
            for about, text in list(waiting.items()):
                if tokens.count(*taken, text) > room:
                    break
                taken.append(waiting.pop(about))
            return [text for text in taken if text]

    def mark_change_reported(self, agent: str, path: str, at: float) -> None:
        """``agent`` knows enough of the changes of ``path`` up to the Unix time ``at``."""
        with self._lock:
            changes = self._changes.setdefault(agent, {})
            changes[path] = at
            trim(changes, _MAX_REMEMBERED)
            trim(self._changes, _MAX_AGENTS)

    def has_reported_change(self, agent: str, paths: Collection[str], at: float) -> bool:
        """Does ``agent`` know enough of each of these files, which changed at the Unix time ``at``?"""
        with self._lock:
            changes = self._changes.get(agent, {})
            return all(at < changes.get(path, 0.0) + _SAME_CHANGE_S for path in paths)

    def has_reported_loss(self, agent: str, paths: Collection[str], at: float) -> bool:
        """Did ``agent`` get a loss report for each of these files, which changed at the Unix time ``at``?"""
        with self._lock:
            losses = self._losses.get(agent, {})
            return all(abs(losses.get(path, 0.0) - at) < _SAME_CHANGE_S for path in paths)

    def forget(self, agent: str) -> None:
        """The name goes to another session, to which all this means nothing."""
        with self._lock:
            for by_agent in (self._waiting, self._said, self._losses, self._changes):
                by_agent.pop(agent, None)

"""What the guard has to tell each agent in the answer to its next hook. Kept in memory only.

A notice is a fact about now. One that can stop being true is a function, which is called when the agent reads it.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Collection

from synapse_git.base.bounded import trim
from synapse_git.base.errors import SynapseError
from synapse_hub.guard.sessions import tokens

_MAX_AGENTS = 1000
_MAX_NOTICES = 10
_MAX_REMEMBERED = 10_000
_MAX_NOTICE_TOKENS = tokens.MAX_PER_ANSWER // 2
# Our own report and the hub's notice of the same change are at most this far apart.
_SAME_CHANGE_S = 60.0

Notice = Callable[[], str]
"""Returns the text as it holds now, or '' if there is nothing to say any more."""

log = logging.getLogger("synapse_hub")


class Notices:
    """By agent, oldest first. Safe for several threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiting: dict[str, dict[object, Notice]] = {}
        self._said: dict[str, dict[str, None]] = {}
        # By agent: when a loss in each path was reported, in Unix seconds.
        self._losses: dict[str, dict[str, float]] = {}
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

    def say(self, agent: str, text: str, keys: Collection[str]) -> None:
        """Put ``text`` into the answer to this very hook. Its ``keys`` then count as told."""
        for key in keys:
            self.first(agent, key)
        self.add(agent, text)

    def has_told(self, agent: str, key: str) -> bool:
        with self._lock:
            return key in self._said.get(agent, {})

    def told_keys(self, agent: str, prefix: str) -> list[str]:
        with self._lock:
            return [key for key in self._said.get(agent, {}) if key.startswith(prefix)]

    def forget_key(self, agent: str, key: str) -> None:
        with self._lock:
            self._said.get(agent, {}).pop(key, None)

    def add(self, agent: str, text: str) -> None:
        """For a text that stays true, or that the agent reads in the answer to this very hook."""
        self.add_checked(agent, lambda: text, about=text)

    def add_checked(self, agent: str, notice: Notice, *, about: str = "") -> None:
        """If a notice ``about`` the same thing waits already, that one stays: it will say how things are by then."""
        with self._lock:
            waiting = self._waiting.setdefault(agent, {})
            waiting.setdefault(about or notice, notice)
            trim(waiting, _MAX_NOTICES)
            trim(self._waiting, _MAX_AGENTS)

    def withdraw(self, agent: str, about: str) -> None:
        with self._lock:
            self._waiting.get(agent, {}).pop(about, None)

    def take(self, agent: str, room: int) -> list[str]:
        """The oldest notices that still hold and fit into ``room`` tokens. The later ones go on waiting."""
        with self._lock:
            waiting = self._waiting.pop(agent, {})
        taken: list[str] = []
        for about, notice in list(waiting.items()):
            try:
                text = tokens.cut(notice(), _MAX_NOTICE_TOKENS)
            except (SynapseError, OSError) as error:
                log.warning("a notice for %s cannot be checked, and waits: %s", agent, error)
                continue
            if tokens.count(*taken, text) > room:
                break
            del waiting[about]
            if text and text not in taken:
                taken.append(text)
        if waiting:
            with self._lock:
                self._waiting[agent] = self._waiting.get(agent, {}) | waiting
        return taken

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

    def mark_loss_reported(self, agent: str, paths: Collection[str]) -> None:
        with self._lock:
            losses = self._losses.setdefault(agent, {})
            losses.update(dict.fromkeys(paths, time.time()))
            trim(losses, _MAX_REMEMBERED)
            trim(self._losses, _MAX_AGENTS)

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

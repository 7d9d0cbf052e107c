"""A repository in which nothing happens sleeps: its housekeeping runs every few minutes instead of at every round.

Its file events stay on, so every edit is still recorded at once, and a call finds the history up to date.
"""

from __future__ import annotations

from synapse_git.base import files
from synapse_hub.watch.repository_history import RepositoryHistory

AWAKE_S = 30.0
TEND_ASLEEP_EVERY_S = 300.0
# In the common git dir: what changes with the worktrees or the stash, for which no file event comes.
_GIT_STATE = ("worktrees", "logs/refs/stash", "reftable")


class Sleep:
    """Whether one repository sleeps. All times are monotonic."""

    def __init__(self, history: RepositoryHistory, now: float) -> None:
        self._history = history
        self._active_at = self._tended_at = now
        self._versions = 0
        self._git_stamp: list[float] = []

    def wake(self, now: float) -> None:
        self._active_at = now

    def is_asleep(self, now: float) -> bool:
        return now > self._active_at + AWAKE_S

    def takes_turn(self, now: float) -> bool:
        """Is the repository to be tended in this round? Looks at no disk."""
        versions = sum(watched.version for watched in self._history.checkouts())
        if versions != self._versions or not self._history.calls.are_quiet() or self._history.store.is_damaged:
            self._versions = versions
            self.wake(now)
        if self.is_asleep(now) and now < self._tended_at + TEND_ASLEEP_EVERY_S:
            return False
        self._tended_at = now
        return True

    def poll_git(self, now: float) -> None:
        """Wake it if its worktrees or its stash have changed."""
        stamp = [files.written_at(f"{self._history.common_dir}/{name}") for name in _GIT_STATE]
        if stamp != self._git_stamp:
            self._git_stamp = stamp
            self.wake(now)

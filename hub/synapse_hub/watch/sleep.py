"""Run a repository's housekeeping less often while nothing happens in the repository.

Such a repository is "asleep": its housekeeping runs every few minutes, instead of in every round. Its file events stay
on. So every edit is still recorded at once, and a tool call finds the edit history up to date.
"""

from synapse_git.base import files
from synapse_hub.watch.repository_history import RepositoryHistory

AWAKE_S = 30.0
TEND_ASLEEP_EVERY_S = 300.0
# Paths in the common git dir that change when the worktrees or the stash change. No file event reports those changes.
_GIT_STATE = ("worktrees", "logs/refs/stash", "reftable")


class Sleep:
    """Tracks whether one repository is asleep. All times are monotonic."""

    def __init__(self, history: RepositoryHistory, now: float) -> None:
        self._history = history
        self._active_at = self._upkeep_ran_at = now
        self._versions = 0
        self._git_stamp: list[float] = []

    def wake(self, now: float) -> None:
        self._active_at = now

    def is_asleep(self, now: float) -> bool:
        return now > self._active_at + AWAKE_S

    def takes_turn(self, now: float) -> bool:
        """Return true if the repository's housekeeping should run in this round, and if so, note the time.

        This does no disk I/O.
        """
        # A checkout's `version` grows with each recorded change. `are_quiet` means that no agent has an open tool call
        # or a background job.
        versions = sum(watched.version for watched in self._history.checkouts())
        if versions != self._versions or not self._history.calls.are_quiet() or self._history.store.is_damaged:
            self._versions = versions
            self.wake(now)
        if self.is_asleep(now) and now < self._upkeep_ran_at + TEND_ASLEEP_EVERY_S:
            return False
        self._upkeep_ran_at = now
        return True

    def poll_git(self, now: float) -> None:
        """Wake the repository if its worktrees or its stash have changed."""
        stamp = [files.written_at(f"{self._history.common_dir}/{name}") for name in _GIT_STATE]
        if stamp != self._git_stamp:
            self._git_stamp = stamp
            self.wake(now)

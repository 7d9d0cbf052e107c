"""Limit how long the search for broken merges may take. The same deadline stops Git commands and our own loops."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

from synapse_git.repo import git

PAIR_S = 10.0
"""The seconds allowed for comparing one pair of branches or worktrees."""
SEARCH_S = 20.0
"""The seconds allowed for all pairs together."""


class TimeLimit:
    """The time that one search has left."""

    def __init__(self) -> None:
        self._spent_s = 0.0

    @contextmanager
    def pair(self) -> Iterator[None]:
        """Set the deadline for comparing one pair.

        If the caller already has a deadline, use at most half of the time that remains.
        """
        began = time.monotonic()
        try:
            with git.deadline(min(PAIR_S, SEARCH_S - self._spent_s, git.time_left() / 2)):
                yield
        finally:
            self._spent_s += time.monotonic() - began


def check() -> None:
    """Raise `GitTimeout` if the deadline has passed."""
    if not git.time_left():
        raise git.GitTimeout("the search for breaks took too long")

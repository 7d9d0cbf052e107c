"""Limit the time of a search for breaks. One deadline stops both Git and our own loops."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager

from synapse_git.repo import git

PAIR_S = 10.0
SEARCH_S = 20.0


class TimeLimit:
    """The time that one search has left."""

    def __init__(self) -> None:
        self._spent_s = 0.0

    @contextmanager
    def pair(self) -> Iterator[None]:
        """Set the deadline for two sides. It leaves the caller half of an earlier deadline."""
        began = time.monotonic()
        try:
            with git.deadline(min(PAIR_S, SEARCH_S - self._spent_s, git.time_left() / 2)):
                yield
        finally:
            self._spent_s += time.monotonic() - began


def check() -> None:
    """Raises: GitTimeout, once the deadline has passed."""
    if not git.time_left():
        raise git.GitTimeout("the search for breaks took too long")

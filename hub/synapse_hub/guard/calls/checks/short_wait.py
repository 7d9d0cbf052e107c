"""Hold a call back for a moment, within the deadline of its hook."""

from __future__ import annotations

import time
from collections.abc import Callable

from synapse_git.repo import git
from synapse_hub.guard.denial import Denied, Explanation

# Maximum time that a call waits before it is denied.
_WAIT_S = 4.5
_POLL_S = 0.1


class ShortWait:
    """All waits of one object share a deadline. ``has_waited``: one of them has met an obstacle."""

    def __init__(self) -> None:
        self.has_waited = False
        self._deadline = time.monotonic() + min(_WAIT_S, git.time_left() - 1)

    def until_clear(self, obstacle: Callable[[], Explanation | None]) -> None:
        """Poll until there is no obstacle. Raises: Denied, with the one that is left at the deadline."""
        while explanation := obstacle():
            if time.monotonic() > self._deadline:
                raise Denied(explanation)
            self.has_waited = True
            time.sleep(_POLL_S)

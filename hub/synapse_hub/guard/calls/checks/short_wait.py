"""Delay a tool call for a few seconds until an obstacle is gone, without missing the deadline of its hook."""

import time
from collections.abc import Callable

from synapse_git.repo import git
from synapse_hub.guard.denial import Denied, Explanation

# Maximum time that a call waits before it is denied.
_WAIT_S = 4.5
_POLL_S = 0.1


class ShortWait:
    """A time budget that one or more waits share. ``has_waited`` is true once any of them has had to sleep."""

    def __init__(self) -> None:
        self.has_waited = False
        self._deadline = time.monotonic() + min(_WAIT_S, git.time_left() - 1)

    def until_clear(self, obstacle: Callable[[], Explanation | None]) -> None:
        """Poll until ``obstacle`` returns None.

        Raises:
            Denied: the obstacle is still there at the deadline. The exception carries its explanation.
        """
        while explanation := obstacle():
            if time.monotonic() > self._deadline:
                raise Denied(explanation)
            self.has_waited = True
            time.sleep(_POLL_S)

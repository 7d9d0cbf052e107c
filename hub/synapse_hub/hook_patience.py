"""Limit how long the answer to one hook waits for background work, all of its waits together.

A hook that outlasts its deadline leaves its whole call unchecked. It is better to stop waiting, and to run the other
checks on what is known.
"""

import math
import time
from contextlib import AbstractContextManager
from contextvars import ContextVar

from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS

_MAX_WAIT_S = CLIENT_DEADLINE_SECONDS / 4
# This much of a hook's deadline is left for the checks that come after its last wait.
_RESERVED_S = CLIENT_DEADLINE_SECONDS / 4

_wait_until = ContextVar("wait until", default=math.inf)


def within(deadline_s: float) -> AbstractContextManager[object]:
    """Make this thread's waits end well before ``deadline_s`` from now."""
    return _wait_until.set(time.monotonic() + deadline_s - _RESERVED_S)


def wait_s() -> float:
    """Return how long a wait that starts now may take."""
    left_s = max(_wait_until.get() - time.monotonic(), 0.0)
    return min(left_s, _MAX_WAIT_S)

"""Limit how long the answer to one hook waits for the passes over lockable files, in all of its waits together.

A hook that outlasts its deadline leaves its whole call unchecked. It is better to stop waiting, and to run the other
checks on what is known. Only the waits count, so a hook that was slow for another reason still gets a quick pass.
"""

import math
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import ContextVar

from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS

_MAX_WAIT_S = CLIENT_DEADLINE_SECONDS / 4
# This much of a hook's deadline is kept for its other work.
_RESERVED_S = CLIENT_DEADLINE_SECONDS / 4

_left_s = ContextVar("seconds left for waiting", default=math.inf)


def within(deadline_s: float) -> AbstractContextManager[object]:
    """Limit this thread's calls of `wait`, for a hook that must be answered within ``deadline_s``."""
    return _left_s.set(deadline_s - _RESERVED_S)


def wait(until_done: Callable[[float], bool]) -> bool:
    """Call a blocking function with a timeout in seconds, and return whether it has succeeded in time."""
    began = time.monotonic()
    is_done = until_done(min(_left_s.get(), _MAX_WAIT_S))
    waited_s = time.monotonic() - began
    _left_s.set(max(_left_s.get() - waited_s, 0.0))
    return is_done

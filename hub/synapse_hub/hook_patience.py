"""Limit how long the answer to one hook waits for the hub's background work, such as a pass over lockable files.

A hook that outlasts its deadline leaves its whole call unchecked. It is better to stop waiting, and to run the other
checks on what is known. So the calls of `wait` in a hook's thread share one budget, and end before its deadline.
"""

import math
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from contextvars import ContextVar
from typing import NamedTuple

from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS

_MAX_WAIT_S = CLIENT_DEADLINE_SECONDS / 4
# The budget leaves this much of the deadline for the hook's other work.
_RESERVED_S = CLIENT_DEADLINE_SECONDS / 4
# If that work was slow, a wait still leaves this much.
_MARGIN_S = CLIENT_DEADLINE_SECONDS / 20


class _Patience(NamedTuple):
    """The seconds that are left for waiting, and the monotonic time by which any wait must end."""

    budget_s: float
    ends_at: float


_OUTSIDE_HOOKS = _Patience(math.inf, math.inf)
_patience = ContextVar("patience", default=_OUTSIDE_HOOKS)


def within(deadline_s: float) -> AbstractContextManager[object]:
    """Limit this thread's calls of `wait`, for a hook that must be answered within ``deadline_s``."""
    return _patience.set(_Patience(deadline_s - _RESERVED_S, ends_at=time.monotonic() + deadline_s - _MARGIN_S))


def wait(until_done: Callable[[float], bool]) -> bool:
    """Call a blocking function with a timeout in seconds, and return whether it has succeeded in time."""
    budget_s, ends_at = _patience.get()
    began = time.monotonic()
    timeout_s = min(_MAX_WAIT_S, budget_s, ends_at - began)
    is_done = until_done(max(timeout_s, 0.0))
    waited_s = time.monotonic() - began
    _patience.set(_Patience(budget_s - waited_s, ends_at))
    return is_done

"""Wait for the clock that the kernel uses for file timestamps.

That clock advances in ticks, so it lags a little behind the precise clock.
"""

import sys
import time

from synapse_git.base import polling

# Linux's CLOCK_REALTIME_COARSE, which the time module does not name.
_COARSE_CLOCK = 5
_MAX_LAG_S = 0.005
_POLL_S = 0.0003


def wait_until_past(at: float) -> None:
    """Wait until a new write would get a timestamp later than the Unix time ``at``."""
    polling.wait_until(lambda: sys.platform == "linux" and time.clock_gettime(_COARSE_CLOCK) > at, _MAX_LAG_S, _POLL_S)

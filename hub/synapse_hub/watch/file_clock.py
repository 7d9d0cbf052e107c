"""Wait for the clock that the kernel uses for file timestamps.

That clock advances in ticks, so it lags a little behind the precise clock.
"""

from __future__ import annotations

import sys
import time

# Linux's CLOCK_REALTIME_COARSE, which the time module does not name.
_COARSE_CLOCK = 5
_MAX_LAG_S = 0.005
_POLL_S = 0.0003


def wait_until_past(at: float) -> None:
    """Wait until a new write would get a timestamp later than the Unix time ``at``."""
    give_up_at = time.monotonic() + _MAX_LAG_S
    while time.monotonic() < give_up_at and not (sys.platform == "linux" and time.clock_gettime(_COARSE_CLOCK) > at):
        time.sleep(_POLL_S)

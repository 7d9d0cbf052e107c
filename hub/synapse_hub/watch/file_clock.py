"""The clock with which the kernel stamps files. It advances in ticks, so it is a little behind the precise one."""

from __future__ import annotations

import sys
import time

# Linux's CLOCK_REALTIME_COARSE, which the time module does not name.
_COARSE_CLOCK = 5
_MAX_LAG_S = 0.005
_POLL_S = 0.0003


def wait_until_past(at: float) -> None:
    """Returns once a new write would be stamped later than that Unix time."""
    give_up_at = time.monotonic() + _MAX_LAG_S
    while time.monotonic() < give_up_at and not (sys.platform == "linux" and time.clock_gettime(_COARSE_CLOCK) > at):
        time.sleep(_POLL_S)

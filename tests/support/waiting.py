"""Helpers that wait for a condition, so that tests need not sleep for a fixed time."""

import time
from collections.abc import Callable

from tests.support.box import Box

_FIRST_PAUSE_S = 0.001
_USUAL_PAUSE_S = 0.05


def until[T](condition: Callable[[], T], timeout_s: float = 30.0) -> T:
    """Poll ``condition``, and return its first true value.

    Fails only once an attempt that began after the timeout is false too.
    """
    began, pause_s = time.monotonic(), _FIRST_PAUSE_S
    while True:
        waited_s = time.monotonic() - began
        if value := condition():
            return value
        assert waited_s < timeout_s, f"still {value!r} after {timeout_s:g} s"
        time.sleep(pause_s)
        # A condition may run a whole command, so a long wait polls less often.
        pause_s = max(min(2 * pause_s, _USUAL_PAUSE_S), waited_s / 50)


def until_housekeeping_has_run(box: Box) -> None:
    """Wait for one whole round of the hub's periodic work. Each round begins by restoring the PID file."""
    pid_file = box.state / "pipes/pid"
    for _ in range(2):
        pid_file.unlink(missing_ok=True)
        until(pid_file.exists)


def until_files_are_newer(box: Box) -> None:
    """Wait until a new file's mtime is later than the time of this call. File times lag behind the clock."""
    now_ns = time.time_ns()
    until(lambda: box.write("clock", cwd=box.home).stat().st_mtime_ns > now_ns)

"""Tell a process that is slow because the machine is busy from one that hangs."""

from __future__ import annotations

import os
import sys
import time

from synapse_git.base import files

_OVERLOAD_PER_CORE = 2


def used_s(pid: int) -> float:
    """The processor time of the process so far, on Linux that of its main thread; 0 if it cannot be read."""
    if times := _scheduled_s(pid):
        return times[0]
    import psutil

    try:
        return float(sum(psutil.Process(pid).cpu_times()[:2]))
    except (psutil.Error, OSError, ValueError):
        return 0.0


def startup_s() -> float:
    """How long this process has taken to get here, provided that it has not slept yet."""
    if sys.platform == "darwin":
        import psutil

        try:
            return max(time.time() - psutil.Process().create_time(), 0.0)
        except (psutil.Error, OSError):
            return time.process_time()
    else:
        return sum(_scheduled_s(os.getpid())) or time.process_time()


def is_overloaded() -> bool:
    """Have processes spent more of the last minute waiting for a processor than using one?"""
    try:
        return os.getloadavg()[0] > _OVERLOAD_PER_CORE * (os.cpu_count() or 1)
    except OSError:
        return False


def _scheduled_s(pid: int) -> tuple[float, ...]:
    """The time on a processor and the time in the queue for one. Empty unless Linux tells them."""
    try:
        running_ns, queued_ns, _ = map(int, files.read(f"/proc/{pid}/schedstat", 256).split())
    except (OSError, ValueError):
        return ()
    return (running_ns / 1e9, queued_ns / 1e9) if running_ns else ()

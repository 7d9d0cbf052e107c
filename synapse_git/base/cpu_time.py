"""Distinguish a process that is slow, because the machine is busy, from a process that hangs."""

import os
import sys
import time

lazy import psutil

from synapse_git.base import files

_OVERLOAD_PER_CORE = 2


def used_s(pid: int) -> float:
    """Return the CPU seconds that the process has used, or 0 if unknown. On Linux, only its main thread counts."""
    if times := _scheduled_s(pid):
        return times[0]
    try:
        return float(sum(psutil.Process(pid).cpu_times()[:2]))
    except psutil.Error, OSError, ValueError:
        return 0.0


def startup_s() -> float:
    """Return the seconds since this process started. The result is right only if the process has not slept yet."""
    if sys.platform == "darwin":
        try:
            return max(time.time() - psutil.Process().create_time(), 0.0)
        except psutil.Error, OSError:
            return time.process_time()
    else:
        return sum(_scheduled_s(os.getpid())) or time.process_time()


def is_overloaded() -> bool:
    """Return true if, over the last minute, processes have spent more time waiting for a CPU than using one."""
    try:
        return os.getloadavg()[0] > _OVERLOAD_PER_CORE * (os.cpu_count() or 1)
    except OSError:
        return False


def _scheduled_s(pid: int) -> tuple[float, ...]:
    """Return the seconds that the process has spent on a CPU and waiting for one, or () unless Linux reports them."""
    try:
        running_ns, queued_ns, _ = map(int, files.read(f"/proc/{pid}/schedstat", 256).split())
    except OSError, ValueError:
        return ()
    return (running_ns / 1e9, queued_ns / 1e9) if running_ns else ()

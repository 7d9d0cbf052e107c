"""Time limits that hold on a busy machine.

Such limits are checked only on Linux.
"""

import os
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path


class Stopwatch:
    """Measures elapsed time, minus the time that threads of this process and of ``pids`` waited for a processor.

    Only Linux reports that waiting time. Elsewhere the elapsed time is always 0, so no limit is ever exceeded.
    """

    def __init__(self, *pids: int) -> None:
        self._pids = (os.getpid(), *pids)
        self._queued_before = self._queued_ns()
        self._began = time.monotonic()

    def elapsed_s(self) -> float:
        wall_s, queued = time.monotonic() - self._began, self._queued_ns()
        return wall_s - (queued - self._queued_before).total() / 1e9 if queued else 0.0

    def _queued_ns(self) -> Counter[Path]:
        queued = Counter[Path]()
        for pid in self._pids:
            for thread in Path(f"/proc/{pid}/task").glob("*"):
                with suppress(OSError):  # the thread has ended
                    queued[thread] = int((thread / "schedstat").read_text().split()[1])
        return queued

"""Tests wait for a condition, and not for a while."""

import time
from collections.abc import Callable
from typing import TypeVar

from tests.box import Box

T = TypeVar("T")
_FIRST_PAUSE_S = 0.001
_LONGEST_PAUSE_S = 0.05


def until(condition: Callable[[], T], timeout_s: float = 30.0) -> T:
    """The first true value of ``condition``. Fails after the timeout."""
    deadline, pause_s = time.monotonic() + timeout_s, _FIRST_PAUSE_S
    while not (value := condition()):
        assert time.monotonic() < deadline, f"still {value!r} after {timeout_s:g} s"
        time.sleep(pause_s)
        pause_s = min(2 * pause_s, _LONGEST_PAUSE_S)
    return value


def until_files_are_newer(box: Box) -> None:
    """A file written afterwards is younger than all that has happened so far. File times lag behind the clock."""
    now_ns = time.time_ns()
    until(lambda: box.write("clock", cwd=box.home).stat().st_mtime_ns > now_ns)

"""Helpers that wait for a condition, so that tests need not sleep for a fixed time."""

import time
from collections.abc import Callable

from synapse_git.client import hub_client
from tests.support.box import Box

_FIRST_PAUSE_S = 0.001
_USUAL_PAUSE_S = 0.05
_SETTLE_S = 60.0
_MAX_ROUNDS = 10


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


def settle(*boxes: Box) -> None:
    """Wait until the hub of each box, in this order, has acted on all that has happened so far.

    A hub reads its team's feed to the end, records and judges the changed files, runs its upkeep, and
    finishes the jobs that these start, until nothing changes. In a team, what one hub does gives the others work. So
    several hubs take turns until none of their journals grows. A hub that is not running is started.
    """
    before = None
    for _ in range(_MAX_ROUNDS):
        answers = [hub_client.command(box.env, "/v2/settle", {}, patience_s=_SETTLE_S) for box in boxes]
        after = [answer.document["seq"] for answer in answers]
        if len(set(boxes)) == 1 or after == before:
            return
        before = after


def until_files_are_newer(box: Box) -> None:
    """Wait until a new file's mtime is later than the time of this call. File times lag behind the clock."""
    now_ns = time.time_ns()
    until(lambda: box.write("clock", cwd=box.home).stat().st_mtime_ns > now_ns)

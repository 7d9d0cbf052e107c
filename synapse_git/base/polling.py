"""Wait for a condition that no event announces."""

import time
from collections.abc import Callable


def wait_until(condition: Callable[[], object], timeout_s: float, poll_s: float) -> bool:
    """Call ``condition`` every ``poll_s`` seconds until it is true. Return false after ``timeout_s`` seconds.

    The condition is tested at least once, even if ``timeout_s`` is 0.
    """
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() >= deadline:
            return False
        time.sleep(poll_s)
    return True

"""Tell a `land` command that waits in the queue which landing is running, and since when."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from synapse_git.landing.model import activity

_UPDATE_INTERVAL_S = 30.0


@contextmanager
def reported(common_dir: str, message: Callable[[str], None]) -> Iterator[Callable[[str], None]]:
    """Report the running landing through ``message`` at regular intervals, until the block ends.

    Yield a function to call when the wait begins. It takes a line to print, and also prints the first report.
    """
    ended = threading.Event()

    def update() -> None:
        if running := activity.read(common_dir):
            message(running.describe())

    def repeat() -> None:
        while not ended.wait(_UPDATE_INTERVAL_S):
            update()

    def begin(line: str) -> None:
        message("another `land` command is running. This one starts automatically afterwards, so leave it running")
        message(line)
        update()

    threading.Thread(target=repeat, daemon=True).start()
    try:
        yield begin
    finally:
        ended.set()

"""Tell whoever waits in the landing queue for whom, and since when."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from synapse_git.landing.model import activity

_EVERY_S = 30.0


@contextmanager
def reported(common_dir: str, message: Callable[[str], None]) -> Iterator[Callable[[str], None]]:
    """Yields a function to call with a line when the wait begins. Until the block ends, an update follows regularly."""
    over = threading.Event()

    def update() -> None:
        if running := activity.read(common_dir):
            message(running.describe())

    def repeat() -> None:
        while not over.wait(_EVERY_S):
            update()

    def begin(line: str) -> None:
        message("another `land` command is running. This one starts automatically afterwards, so leave it running")
        message(line)
        update()

    threading.Thread(target=repeat, daemon=True).start()
    try:
        yield begin
    finally:
        over.set()

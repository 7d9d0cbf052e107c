"""Ctrl-C, SIGTERM and SIGHUP in commands that have to clean up. Only for the main thread."""

from __future__ import annotations

import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from subprocess import Popen

_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


@contextmanager
def interruptible() -> Iterator[None]:
    """SIGTERM and SIGHUP raise KeyboardInterrupt too, so that they clean up as Ctrl-C does."""
    with handled_by(signal.default_int_handler):
        yield


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Postpone these signals until the block has ended."""
    caught: list[int] = []
    try:
        with handled_by(lambda number, _: caught.append(number)):
            yield
    finally:
        if caught:
            signal.raise_signal(caught[0])


@contextmanager
def handled_by(handler: Callable[..., object]) -> Iterator[None]:
    """``handler`` gets these signals during the block."""
    wanted = [number for number in _SIGNALS if signal.getsignal(number) != signal.SIG_IGN]  # respect nohup
    before = {number: signal.signal(number, handler) for number in wanted}
    try:
        yield
    finally:
        for number, earlier in before.items():
            signal.signal(number, earlier)


class Forwarder:
    """Passes signals on to a child process. ``caught``: those that have arrived."""

    def __init__(self) -> None:
        self.caught: list[int] = []
        self._child: Popen[bytes] | None = None

    def __call__(self, number: int, _frame: object) -> None:
        self.caught.append(number)
        if self._child:
            self._child.send_signal(number)

    def wait_for(self, child: Popen[bytes]) -> int:
        """Return the child's exit status. It also gets a signal that has arrived while it was starting."""
        self._child = child
        if self.caught:
            child.send_signal(self.caught[0])
        return child.wait()


@contextmanager
def forwarded() -> Iterator[Forwarder]:
    """Let a child process decide whether these signals end it, so that the block can clean up after it."""
    forwarder = Forwarder()
    with handled_by(forwarder):
        yield forwarder

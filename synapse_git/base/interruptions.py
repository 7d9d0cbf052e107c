"""Handle SIGINT (Ctrl-C), SIGTERM and SIGHUP in commands that must clean up. Use it only in the main thread."""

import signal
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
lazy from subprocess import Popen

_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def exit_status(status: int, caught: Collection[int]) -> int:
    """Return the exit status to report for a command, given the signals that we have ``caught`` while it ran.

    A negative ``status`` means that this signal has killed the command. A shell reports 128 plus its number.

    An interrupted command may exit with 0 although its work is unfinished, as `claude -p` does. Report it as killed
    by the signal, so that `&& git commit` does not run.
    """
    status = status or -min(caught, default=0)
    return status if status >= 0 else 128 - status


@contextmanager
def interruptible() -> Iterator[None]:
    """Make SIGTERM and SIGHUP raise KeyboardInterrupt during the block, so that they clean up as Ctrl-C does."""
    with handled_by(signal.default_int_handler):
        yield


@contextmanager
def uninterrupted() -> Iterator[None]:
    """Postpone SIGINT, SIGTERM and SIGHUP until the block has ended."""
    caught: list[int] = []
    try:
        with handled_by(lambda number, _: caught.append(number)):
            yield
    finally:
        if caught:
            signal.raise_signal(caught[0])


@contextmanager
def handled_by(handler: Callable[..., object]) -> Iterator[None]:
    """Install ``handler`` for SIGINT, SIGTERM and SIGHUP during the block."""
    # A signal that is ignored, as SIGHUP is under `nohup`, stays ignored.
    wanted = [number for number in _SIGNALS if signal.getsignal(number) != signal.SIG_IGN]
    before = {number: signal.signal(number, handler) for number in wanted}
    try:
        yield
    finally:
        for number, earlier in before.items():
            signal.signal(number, earlier)


class Forwarder:
    """A signal handler that passes signals on to a child process. ``caught`` lists the signals received so far."""

    def __init__(self) -> None:
        self.caught: list[int] = []
        self._child: Popen[bytes] | None = None

    def __call__(self, number: int, _frame: object) -> None:
        self.caught.append(number)
        if self._child:
            self._child.send_signal(number)

    def wait_for(self, child: Popen[bytes]) -> int:
        """Wait for the child and return its exit status. First forward a signal that arrived while it was starting."""
        self._child = child
        if self.caught:
            child.send_signal(self.caught[0])
        return child.wait()


@contextmanager
def forwarded() -> Iterator[Forwarder]:
    """Forward signals to a child process instead of exiting, so that the block can clean up after the child."""
    forwarder = Forwarder()
    with handled_by(forwarder):
        yield forwarder

"""The live view's terminal: take it over, draw on it, read keys, and lend it to other programs."""

from __future__ import annotations

import os
import select
import signal
import sys
import termios
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress

from rich.console import Console
from rich.control import Control
from rich.screen import Screen
from rich.text import Text

from synapse_git.cli.live import keys


class Terminal:
    """Only `wake` may be called from another thread."""

    def __init__(self, env: Mapping[str, str]) -> None:
        self._console = Console(color_system=None if env.get("NO_COLOR") else "auto", highlight=False)
        self._modes = termios.tcgetattr(sys.stdin)
        self._on_stop = signal.getsignal(signal.SIGTSTP)
        self._stop_signalled = False
        self._woken, self._waker = os.pipe()
        os.set_blocking(self._waker, False)

    @property
    def size(self) -> tuple[int, int]:
        """Columns and rows."""
        return self._console.size

    @contextmanager
    def full_screen(self) -> Iterator[None]:
        """Switch to the alternate screen, and receive each key at once."""
        signal.signal(signal.SIGWINCH, lambda *_: self.wake())
        try:
            self._take()
            yield
        finally:
            self._restore()

    @contextmanager
    def suspended(self, *, pause: bool = False) -> Iterator[None]:
        """Go back to the normal screen meanwhile, for a pager, an editor or the shell. ``pause``: until Enter."""
        try:
            self._restore()
            yield
            if pause:
                with suppress(EOFError, KeyboardInterrupt):
                    input("\nPress Enter to go back. ")
        finally:
            self._take()

    def draw(self, lines: Sequence[Text]) -> None:
        for line in lines:
            line.no_wrap, line.overflow = True, "ellipsis"
        with self._console:  # one write, so that nothing flickers
            self._console.control(Control.home())
            self._console.print(Screen(*lines), end="")

    def wake(self) -> None:
        """Make `read_key` return."""
        with suppress(BlockingIOError):  # the pipe fills up while the terminal is lent
            os.write(self._waker, b".")

    def read_key(self, timeout_s: float | None = None) -> str | None:
        """Wait for a key. Returns None if it is time to draw again, and '' at the end of input."""
        ready, _, _ = select.select([sys.stdin, self._woken], [], [], timeout_s)
        if self._woken in ready:
            os.read(self._woken, 65536)
        if self._stop_signalled:
            self._stop_signalled = False
            self._suspend(os.getpid())
        elif sys.stdin in ready:
            key = keys.read(sys.stdin.fileno())
            if key != keys.SUSPEND:
                return key
            self._suspend(0)  # Ctrl-Z stops the whole job, such as the Git of `git synapse`
        return None

    def has_input(self) -> bool:
        return bool(select.select([sys.stdin], [], [], 0)[0])

    def discard_input(self) -> None:
        termios.tcflush(sys.stdin, termios.TCIFLUSH)

    def _suspend(self, pid: int) -> None:
        with self.suspended():
            os.kill(pid, signal.SIGTSTP)

    def _note_stop_signal(self, *_: object) -> None:
        self._stop_signalled = True
        self.wake()

    def _take(self) -> None:
        keys.take_keys(sys.stdin.fileno())
        signal.signal(signal.SIGTSTP, self._note_stop_signal)
        self._console.set_alt_screen(True)
        self._console.show_cursor(False)

    def _restore(self) -> None:
        self._console.set_alt_screen(False)
        self._console.show_cursor(True)
        termios.tcsetattr(sys.stdin, termios.TCSADRAIN, self._modes)
        signal.signal(signal.SIGTSTP, self._on_stop)

"""Control the terminal for the live view: draw on it, read keys, and hand it to a pager or an editor."""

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
    """The terminal on which the full-screen live view runs.

    Only `wake` may be called from another thread.
    """

    def __init__(self, env: Mapping[str, str]) -> None:
        self._console = Console(color_system=None if env.get("NO_COLOR") else "auto", highlight=False)
        self._modes = termios.tcgetattr(sys.stdin)
        self._original_stop_handler = signal.getsignal(signal.SIGTSTP)
        self._stop_signalled = False
        self._wake_read_fd, self._wake_write_fd = os.pipe()
        os.set_blocking(self._wake_write_fd, False)

    @property
    def size(self) -> tuple[int, int]:
        """Return the number of columns and the number of rows."""
        return self._console.size

    @contextmanager
    def full_screen(self) -> Iterator[None]:
        """Switch to the alternate screen for the ``with`` block, and receive keys without waiting for Enter."""
        signal.signal(signal.SIGWINCH, lambda *_: self.wake())
        try:
            self._enter_full_screen()
            yield
        finally:
            self._restore()

    @contextmanager
    def suspended(self, *, pause: bool = False) -> Iterator[None]:
        """Return to the normal screen for the ``with`` block, so that a pager, an editor or the shell can use it.

        If ``pause`` is true, wait for the user to press Enter before showing the live view again.
        """
        try:
            self._restore()
            yield
            if pause:
                with suppress(EOFError, KeyboardInterrupt):
                    input("\nPress Enter to go back. ")
        finally:
            self._enter_full_screen()

    def draw(self, lines: Sequence[Text]) -> None:
        for line in lines:
            line.no_wrap, line.overflow = True, "ellipsis"
        with self._console:  # one write, so that nothing flickers
            self._console.control(Control.home())
            self._console.print(Screen(*lines), end="")

    def wake(self) -> None:
        """Make `read_key` return."""
        # Nothing reads the pipe while another program has the terminal, so the pipe can fill up.
        with suppress(BlockingIOError):
            os.write(self._wake_write_fd, b".")

    def read_key(self, timeout_s: float | None = None) -> str | None:
        """Wait for a key and return it. Return None if it is time to redraw, and '' at the end of input."""
        ready, _, _ = select.select([sys.stdin, self._wake_read_fd], [], [], timeout_s)
        if self._wake_read_fd in ready:
            os.read(self._wake_read_fd, 65536)
        if self._stop_signalled:
            self._stop_signalled = False
            self._suspend(os.getpid())
        elif sys.stdin in ready:
            key = keys.read(sys.stdin.fileno())
            if key != keys.SUSPEND:
                return key
            # Ctrl-Z must stop the whole process group (pid 0). Under `git synapse`, that includes Git.
            self._suspend(0)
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

    def _enter_full_screen(self) -> None:
        keys.take_keys(sys.stdin.fileno())
        signal.signal(signal.SIGTSTP, self._note_stop_signal)
        self._console.set_alt_screen(True)
        self._console.show_cursor(False)

    def _restore(self) -> None:
        self._console.set_alt_screen(False)
        self._console.show_cursor(True)
        termios.tcsetattr(sys.stdin, termios.TCSADRAIN, self._modes)
        signal.signal(signal.SIGTSTP, self._original_stop_handler)

"""Run a command so that its input, output, signals and exit status behave as if it were run directly."""

import os
import signal
import subprocess
from contextlib import suppress

from synapse_git.base.interruptions import Forwarder, exit_status, handled_by
from synapse_git.isolation.alone.launch import Launch

_STANDARD_ERROR = 2


class _TerminalForwarder(Forwarder):
    """A `Forwarder` for a command that shares this process's terminal."""

    def __call__(self, number: int, frame: object) -> None:
        # In the foreground, the terminal sends Ctrl-C to the command too. A second SIGINT would cut its clean-up short.
        if number == signal.SIGINT and _is_in_foreground():
            self.caught.append(number)
        else:
            super().__call__(number, frame)


def run(launch: Launch, *, quiet: bool) -> int:
    """Run the command, and return its exit status as a shell would: 128 + N if signal N killed it.

    If this process gets a signal meanwhile, the status is never 0.

    With ``quiet``, the command's output goes to standard error. Call this only from the main thread.

    Raises:
        OSError: if the command cannot be started.
    """
    signals = _TerminalForwarder()
    stdout = _STANDARD_ERROR if quiet else None
    with (
        handled_by(signals),
        subprocess.Popen(launch.words, cwd=launch.directory, env=launch.env, stdout=stdout, close_fds=False) as child,
    ):
        return exit_status(signals.wait_for(child), signals.caught)


def _is_in_foreground() -> bool:
    """Return true if this process is in the terminal's foreground process group."""
    with suppress(OSError), open("/dev/tty", "rb", buffering=0) as terminal:
        return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    return False

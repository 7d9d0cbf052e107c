"""Run a command so that its input, output, signals and exit status behave as if it were run directly."""

import os
import signal
import subprocess
from contextlib import suppress
from types import FrameType

from synapse_git.base.interruptions import exit_status, handled_by
from synapse_git.isolation.alone.launch import Launch

_STANDARD_ERROR = 2


def run(launch: Launch, *, quiet: bool) -> int:
    """Run the command, and return its exit status as a shell would: 128 + N if signal N killed it.

    If this process gets a signal meanwhile, the status is never 0.

    With ``quiet``, the command's output goes to standard error. Call this only from the main thread.

    Raises:
        OSError: if the command cannot be started.
    """
    children: list[subprocess.Popen[bytes]] = []
    signals_before_start: list[int] = []
    caught: list[int] = []

    def forward(number: int, _: FrameType | None) -> None:
        caught.append(number)
        if not children:
            signals_before_start.append(number)
        # In the foreground, the terminal sends Ctrl-C to the command too. A second SIGINT would cut its clean-up short.
        elif number != signal.SIGINT or not _is_in_foreground():
            children[0].send_signal(number)

    stdout = _STANDARD_ERROR if quiet else None
    with (
        handled_by(forward),
        subprocess.Popen(launch.words, cwd=launch.directory, env=launch.env, stdout=stdout, close_fds=False) as child,
    ):
        children.append(child)
        for number in signals_before_start:
            child.send_signal(number)
        return exit_status(child.wait(), caught)


def _is_in_foreground() -> bool:
    """Return true if this process is in the terminal's foreground process group."""
    with suppress(OSError), open("/dev/tty", "rb", buffering=0) as terminal:
        return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    return False

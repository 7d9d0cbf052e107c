"""Run a command so that its input, output, signals and exit status are as if we were not between."""

from __future__ import annotations

import os
import signal
import subprocess
from contextlib import suppress
from types import FrameType

from synapse_git.base.interruptions import handled_by
from synapse_git.isolation.alone.launch import Launch

_STANDARD_ERROR = 2
_BY_SIGNAL = 128


def run(launch: Launch, *, quiet: bool) -> int:
    """Its exit status, as a shell gives it. ``quiet``: its output goes to standard error.

    Only for the main thread. Raises: OSError, if it cannot be started.
    """
    children: list[subprocess.Popen[bytes]] = []
    early: list[int] = []

    def forward(number: int, _: FrameType | None) -> None:
        if not children:
            early.append(number)
        elif number != signal.SIGINT or not _is_in_foreground():
            children[0].send_signal(number)

    stdout = _STANDARD_ERROR if quiet else None
    with (
        handled_by(forward),
        subprocess.Popen(launch.words, cwd=launch.directory, env=launch.env, stdout=stdout, close_fds=False) as child,
    ):
        children.append(child)
        for number in early:
            child.send_signal(number)
        status = child.wait()
    return status if status >= 0 else _BY_SIGNAL - status


def _is_in_foreground() -> bool:
    """Then the terminal has sent Ctrl-C to the command too, and a second one would cut its clean-up short."""
    with suppress(OSError), open("/dev/tty", "rb", buffering=0) as terminal:
        return os.tcgetpgrp(terminal.fileno()) == os.getpgrp()
    return False

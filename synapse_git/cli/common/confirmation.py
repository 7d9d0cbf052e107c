"""Ask the person at the terminal for a yes."""

from __future__ import annotations

import sys
import termios

from synapse_git.cli.common import output


def is_interactive() -> bool:
    """Does a person type this command and read its output? Not if either is redirected, as in a script."""
    return sys.stdin is not None and sys.stdin.isatty() and sys.stdout.isatty()


def confirm(question: str) -> bool:
    """Anything but a yes is a no, also the end of input."""
    output.flush()
    termios.tcflush(sys.stdin, termios.TCIFLUSH)  # what was typed ahead is no answer
    sys.stderr.write(f"{question} [y/N] ")
    sys.stderr.flush()
    answer = sys.stdin.readline()
    if not answer:
        output.message("")
    return answer.strip().lower() in ("y", "yes")

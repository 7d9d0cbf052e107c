"""Ask the person at the terminal for a yes."""

from __future__ import annotations

import sys
import termios

from synapse_git.cli.common import output


def is_interactive() -> bool:
    """Can a person see a question and answer it? Not in a script that redirects the input, or all output."""
    stdin, stdout, stderr = (stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr))
    return stdin and (stdout or stderr)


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

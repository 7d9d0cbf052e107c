"""Ask the person at the terminal for a yes."""

from __future__ import annotations

import sys
import termios
from collections.abc import Sequence

from synapse_git.cli.common import output


def is_interactive() -> bool:
    """Can a person see a question and answer it? Not in a script that redirects the input, or all output."""
    stdin, stdout, stderr = (stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr))
    return stdin and (stdout or stderr)


def confirm(question: str) -> bool:
    """Anything but a yes is a no, also the end of input."""
    return choose(question, ("yes",)) == "y"


def choose(question: str, answers: Sequence[str]) -> str:
    """The first letter of the one of ``answers`` that was typed, in full or as that letter. '' stands for no."""
    output.flush()
    termios.tcflush(sys.stdin, termios.TCIFLUSH)  # what was typed ahead is no answer
    sys.stderr.write(f"{question} [{'/'.join(word[0] for word in answers)}/N] ")
    sys.stderr.flush()
    answer = sys.stdin.readline()
    if not answer:
        output.message("")
    for word in answers:
        if answer.strip().lower() in (word, word[0]):
            return word[0]
    return ""

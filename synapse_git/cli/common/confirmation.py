"""Ask the user at the terminal for a confirmation or a choice."""

import sys
import termios
from collections.abc import Sequence

from synapse_git.cli.common import output


def is_interactive() -> bool:
    """Return true if a user can see a question and answer it: the input and at least one output are terminals."""
    stdin, stdout, stderr = (stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout, sys.stderr))
    return stdin and (stdout or stderr)


def confirm(question: str) -> bool:
    """Return true if the user answers yes. Any other answer, or the end of input, means no."""
    return choose(question, ("yes",)) == "y"


def choose(question: str, answers: Sequence[str]) -> str:
    """Ask ``question``, and return the first letter of the chosen answer, or '' for no.

    The user may type one of ``answers`` in full, or just its first letter.
    """
    output.flush()
    # Keys that were pressed before the question appeared must not count as the answer.
    termios.tcflush(sys.stdin, termios.TCIFLUSH)
    sys.stderr.write(f"{question} [{'/'.join(word[0] for word in answers)}/N] ")
    sys.stderr.flush()
    answer = sys.stdin.readline()
    if not answer:
        output.message("")
    for word in answers:
        if answer.strip().lower() in (word, word[0]):
            return word[0]
    return ""

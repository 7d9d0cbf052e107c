"""Summarise a whole command line for the edit history: what it may write, and what to call it."""

import re
from collections.abc import Sequence

from synapse_git.base import texts
from synapse_hub.shell.files.programs import Writes, git_verb, only_reads, writes_besides
from synapse_hub.shell.model.command import ShellCommand

__all__ = ["Writes", "describe", "may_detach", "may_write"]

# Matches `nohup`, `setsid`, `disown`, and an `&` that starts a background job (not `&&`, `2>&1`, `&>` or `|&`).
_DETACHING = re.compile(r"(?<![&>|<])&(?![&>])|\b(nohup|setsid|disown)\b")
# Every match of `_DETACHING` contains one of these. Searching for them first is many times faster than the regex.
_DETACHING_WORDS = ("&", "nohup", "setsid", "disown")


def may_write(commands: Sequence[ShellCommand]) -> Writes:
    """Return which files the commands may change, besides the files that they name."""
    writes = set(map(writes_besides, commands))
    if "anything" in writes:
        return "anything"
    return "untracked" if "untracked" in writes else "nothing"


def may_detach(line: str) -> bool:
    """Return true if the command line may start a process that keeps running after the line has finished."""
    return any(word in line for word in _DETACHING_WORDS) and bool(_DETACHING.search(line))


def describe(commands: Sequence[ShellCommand]) -> str:
    """Name up to three commands that may write files, for a report, as in ``git commit, make``.

    Arguments are left out, since they may contain secrets.
    """
    writing = [command for command in commands if command.program and not only_reads(command)]
    names = [" ".join(filter(None, (command.program, git_verb(command)))) for command in writing]
    return texts.safe(", ".join([*dict.fromkeys(names)][:3]), most=60) or "a command"

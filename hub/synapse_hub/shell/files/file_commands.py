"""What a whole command line writes, for the edit history."""

from __future__ import annotations

import re
from collections.abc import Sequence

from synapse_git.base import texts
from synapse_hub.shell.files.programs import Writes, git_verb, only_reads, writes_besides
from synapse_hub.shell.model.command import ShellCommand

__all__ = ["Writes", "describe", "may_detach", "may_write"]

_DETACHING = re.compile(r"(?<![&>|<])&(?![&>])|\b(nohup|setsid|disown)\b")
# Each match has one of these. A plain search for them is many times faster.
_DETACHING_WORDS = ("&", "nohup", "setsid", "disown")


def may_write(commands: Sequence[ShellCommand]) -> Writes:
    """Which files the commands may change besides those that they name."""
    found = set(map(writes_besides, commands))
    return "anything" if "anything" in found else "untracked" if "untracked" in found else "nothing"


def may_detach(line: str) -> bool:
    """May something that the command line starts go on after it?"""
    return any(word in line for word in _DETACHING_WORDS) and bool(_DETACHING.search(line))


def describe(commands: Sequence[ShellCommand]) -> str:
    """A few words for a report. Arguments are left out, since they may hold secrets."""
    doing = [one for one in commands if one.program and not only_reads(one)]
    names = [" ".join(filter(None, (one.program, git_verb(one)))) for one in doing]
    return texts.safe(", ".join([*dict.fromkeys(names)][:3]), most=60) or "a command"

"""The changed files of a guarded checkout, from which `listings` are made up.

The query is fixed: it takes no word of an agent's line. It may raise `CheckoutError`.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from synapse_git.repo import git


class FileStatus(NamedTuple):
    """``staged``, ``unstaged``: its letters in ``git status``. ``source``: the path that it was renamed from."""

    path: str
    staged: str
    unstaged: str
    source: str


class Untracked(Enum):
    """Which untracked files are listed."""

    NONE = ("--untracked-files=no",)
    DIRECTORIES = ("--untracked-files=normal",)
    FILES = ("--untracked-files=all",)
    IGNORED_TOO = ("--untracked-files=all", "--ignored")


def files(root: str, untracked: Untracked) -> list[FileStatus]:
    """Paths are relative to ``root``."""
    entries = iter(git.output(root, "status", "--porcelain", "-z", *untracked.value).split("\0")[:-1])
    return [
        FileStatus(entry[3:], entry[0], entry[1], next(entries) if {*entry[:2]} & {"R", "C"} else "")
        for entry in entries
    ]

"""Read the changed files of a guarded checkout, so that `listings` can predict the output of Git commands.

The Git command that runs here is fixed: it includes no word from an agent's command line.
"""

from enum import Enum
from typing import NamedTuple

from synapse_git.repo import git


class FileStatus(NamedTuple):
    """One entry of ``git status --porcelain``.

    Attributes:
        staged: the first status letter.
        unstaged: the second status letter.
        source: for a renamed or copied file, the original path.
    """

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
    """Return the entries of ``git status``, with paths relative to ``root``. Raises: CheckoutError."""
    entries = iter(git.output(root, "status", "--porcelain", "-z", *untracked.value).split("\0")[:-1])
    return [
        FileStatus(entry[3:], entry[0], entry[1], next(entries) if {*entry[:2]} & {"R", "C"} else "")
        for entry in entries
    ]

"""The branches and changed files of a guarded checkout, from which `listings` are made up.

The queries are fixed: they take commit ids and `SORT_KEYS`, and no other word of an agent's line.
All may raise `CheckoutError`.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple

from synapse_git.repo import git

_BRANCH_FIELDS = ("refname:lstrip=2", "objectname", "worktreepath", "subject", "upstream:short")
SORT_KEYS = ("refname", "version:refname", "v:refname", "authordate", "committerdate", "creatordate")


class Branch(NamedTuple):
    """``worktree``: where it is checked out. ``track``: such as ``gone`` or ``ahead 1``."""

    name: str
    commit: str
    worktree: str
    subject: str
    upstream: str
    track: str = ""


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


def branches(root: str, conditions: Mapping[str, str], *, tracks: bool, order: str) -> list[Branch]:
    """List the branches in ``order``, which is one of `SORT_KEYS`, perhaps after a minus.

    ``conditions``: commit ids by ``merged``, ``contains`` and their negations. ``tracks``: with `Branch.track`.
    """
    fields = [*_BRANCH_FIELDS, "upstream:track,nobracket"] if tracks else _BRANCH_FIELDS
    options = [f"--{condition}={commit}" for condition, commit in conditions.items()]
    form = "".join(f"%({field})%00" for field in fields)
    listed = git.output(root, "for-each-ref", f"--format={form}", f"--sort={order}", *options, "refs/heads")
    return [Branch(*row.split("\0")) for row in f"{listed}\n".split("\0\n")[:-1]]


def merge_base(root: str, commit: str, other: str) -> list[str]:
    """Empty if they have none."""
    return git.output(root, "merge-base", commit, other, ok=(0, 1)).split()


def files(root: str, untracked: Untracked) -> list[FileStatus]:
    """Paths are relative to ``root``."""
    entries = iter(git.output(root, "status", "--porcelain", "-z", *untracked.value).split("\0")[:-1])
    return [
        FileStatus(entry[3:], entry[0], entry[1], next(entries) if {*entry[:2]} & {"R", "C"} else "")
        for entry in entries
    ]

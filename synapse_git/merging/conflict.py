"""A predicted conflict, as the notices, the views and `conflicts` get it."""

from __future__ import annotations

from typing import Literal

import msgspec

from synapse_git.base.repo_paths import WirePath

Kind = Literal["changed", "inserted", "added", "deleted", "moved", "numbered", "unknown"]
"""Both sides change the same or adjacent lines; ours only inserts lines there; both add the file; one deletes it; one
moves it; both add a file with one sequence number; both change the file, and the lines cannot be compared."""


class Party(msgspec.Struct, frozen=True):
    """One side of a conflict. ``id`` stays the same while it exists. ``branch``: '' for a detached HEAD.

    ``worktree``: the root, for a worktree of this machine. ``machine``, ``agents``: for another machine's outline.
    """

    kind: Literal["worktree", "branch", "main", "fetched", "outline"]
    id: str
    branch: str
    worktree: WirePath = ""
    machine: str = ""
    agents: tuple[str, ...] = ()

    @property
    def is_remote(self) -> bool:
        return self.kind in ("fetched", "outline")


class Clash(msgspec.Struct, frozen=True):
    """A conflict in one file. ``lines``: the first and last of each place in our file as it is now, counted from 1.

    ``ours_first``: our lines were there before the other side's. ``other``: for ``numbered``, the other side's file.
    """

    path: WirePath
    kind: Kind
    lines: tuple[tuple[int, int], ...] = ()
    ours_first: bool = False
    other: WirePath = ""


class Conflict(msgspec.Struct, frozen=True):
    """``ours``: a worktree or branch of this machine. ``since``: when a hub first found it, in Unix seconds, or 0."""

    ours: Party
    theirs: Party
    files: tuple[Clash, ...]
    since: float = 0.0

    @property
    def certain(self) -> list[Clash]:
        """The files that are known to conflict. Of the others, say only that both sides change them."""
        return [clash for clash in self.files if clash.kind != "unknown"]

"""A predicted conflict, and a side that could not be compared. Both `trials` and `outlines` report these."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

import msgspec

from synapse_git.base.repo_paths import WirePath

Kind = Literal["changed", "inserted", "added", "deleted", "moved", "numbered", "driver", "unknown"]
"""Both sides change the same or adjacent lines; ours only inserts lines there; both add the file; one deletes it; one
moves it; both add a file with one sequence number; the texts conflict, but a merge driver decides; both change the
file, and the lines cannot be compared."""

Caveat = Literal["", "unfetched", "unclear_base"]
"""Our work is pushed and the other side is on a newer base, which may have it; our base is one of several."""

Lines = tuple[tuple[int, int], ...]
"""The first and last line of each place in a file as it is now, counted from 1."""

MAIN_ID = "main"


def lines_of(rows: Iterable[int]) -> Lines:
    """Convert ``rows``, which count from 0, to ranges of one line each."""
    return tuple((row + 1, row + 1) for row in sorted(rows))


class Party(msgspec.Struct, frozen=True):
    """One side of a conflict. ``id`` stays the same while it exists. ``branch``: '' for a detached HEAD.

    The kind ``main`` stands for any base. Only the main branch has the id `MAIN_ID`.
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

    @property
    def is_base(self) -> bool:
        return self.kind == "main"


class Clash(msgspec.Struct, frozen=True):
    """A conflict in one file. ``lines``: in our file. ``their_lines``: in the other side's, if those are known.

    ``ours_first``: our lines were there before the other side's. ``other``: for ``numbered``, the other side's file.
    """

    path: WirePath
    kind: Kind
    lines: Lines = ()
    ours_first: bool = False
    other: WirePath = ""
    their_lines: Lines = ()

    @property
    def is_certain(self) -> bool:
        return self.kind not in ("driver", "unknown")


class Break(msgspec.Struct, frozen=True):
    """Something that Git merges without a conflict, and that then fails.

    ``gone``, ``module``, ``arguments``: ``path`` uses ``name`` at ``lines``, and the opposite side has removed it from
    ``other``, has removed that file, or has given it new ``parameters``. ``is_ours``: that was our side.
    ``new_name``, ``new_path``: what has become of it, if that is known.
    ``twice``, ``number``: our ``path`` and their ``other`` add the same name or number. ``ours_first``: as in `Clash`.
    """

    kind: Literal["gone", "module", "arguments", "twice", "number"]
    name: str
    path: WirePath
    lines: Lines
    other: WirePath
    parameters: str = ""
    new_name: str = ""
    new_path: WirePath = ""
    is_ours: bool = False
    ours_first: bool = False

    @property
    def is_removal(self) -> bool:
        return self.kind in ("gone", "module")

    @property
    def our_path(self) -> WirePath:
        return self.other if self.is_ours else self.path

    @property
    def their_path(self) -> WirePath:
        return self.path if self.is_ours else self.other

    @property
    def subject(self) -> tuple[str, str, WirePath]:
        """A key that identifies the break, wherever its lines move."""
        return self.kind, self.name, self.path


class ChangeLocation(msgspec.Struct, frozen=True):
    """Where this machine has the other side's change of ``paths``: between the commits ``base`` and ``tip``.

    ``worktree``: the root whose files count instead of ``tip``, if some are uncommitted. ``untracked``: the new ones.
    """

    base: str
    tip: str
    paths: tuple[WirePath, ...]
    worktree: WirePath = ""
    untracked: tuple[WirePath, ...] = ()


class Conflict(msgspec.Struct, frozen=True):
    """A conflict between two sides.

    It has either ``files`` that Git cannot merge or ``breaks``, so a pair may have two.
    So two sides may have two of these.
    ``ours``: a worktree or branch of this machine. ``since``: when a hub first found it, in Unix seconds, or 0.
    ``change``: None if the other side's lines are not on this machine, or were not looked for.
    """

    ours: Party
    theirs: Party
    files: tuple[Clash, ...]
    since: float = 0.0
    caveat: Caveat = ""
    breaks: tuple[Break, ...] = ()
    change: ChangeLocation | None = None

    @property
    def certain(self) -> list[Clash]:
        """The files that are known to conflict."""
        return [clash for clash in self.files if clash.is_certain]

    @property
    def with_driver(self) -> list[Clash]:
        """The files that conflict unless their merge driver resolves it."""
        return [clash for clash in self.files if clash.kind == "driver"]


class Gap(msgspec.Struct, frozen=True):
    """A side that was not compared, or not all of it. ``why`` also says what helps."""

    side: Party
    why: str


class LeftOut(msgspec.Struct, frozen=True):
    """Two sides whose search for breaks was not finished. ``paths``: their changed code."""

    ours: Party
    theirs: Party
    why: str
    paths: tuple[WirePath, ...]

"""The types that describe predicted merge conflicts, and the comparisons that could not be completed.

A prediction compares two "sides", such as a worktree on this machine ("ours") and another branch ("theirs"). The
packages `merging.trials` and `merging.outlines` both report their results in these types. An "outline" is a summary of
another machine's unmerged changes, as line ranges.
"""

from collections.abc import Iterable
from typing import Literal

import msgspec

from synapse_git.base.repo_paths import WirePath

Kind = Literal["changed", "inserted", "added", "deleted", "moved", "numbered", "driver", "unknown"]
"""How two sides conflict in one file.

changed: both sides change the same or adjacent lines.
inserted: as ``changed``, but our side only inserts lines there.
added: both sides add the file.
deleted: one side deletes the file.
moved: one side moves the file.
numbered: both sides add a file with the same sequence number.
driver: the texts conflict, but a merge driver decides the result.
unknown: both sides change the file, and their lines cannot be compared.
"""

Caveat = Literal["", "unfetched", "unclear_base"]
"""Why a predicted conflict may not be real.

unfetched: our changes are pushed, and the other side is on a newer base, which may already contain them.
unclear_base: a side's base could be any of several branches, so the two sides may never be merged together.
"""

PushState = Literal["", "not pushed", "partly pushed", "pushed"]
"""Whether a fetch can bring a side's changes to some files. It is '' where that is not known."""

Lines = tuple[tuple[int, int], ...]
"""Ranges of lines in the current version of a file. Each is its first and last line, counted from 1."""

MAIN_ID = "main"


def lines_of(rows: Iterable[int]) -> Lines:
    """Convert ``rows``, which count from 0, to ranges of one line each."""
    return tuple((row + 1, row + 1) for row in sorted(rows))


class Party(msgspec.Struct, frozen=True):
    """One side of a conflict.

    Attributes:
        kind: ``main`` stands for any base branch, not only for the main branch. ``fetched`` is a remote-tracking
            branch.
        id: stays the same as long as the side exists. Only the main branch has the id `MAIN_ID`.
        branch: '' for a detached HEAD.
        worktree: the root directory, if the side is a worktree on this machine.
        machine: the name of the other machine, if the side is an outline.
        agents: the agents that work there, if the side is an outline.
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

    @property
    def name_on_remote(self) -> str:
        """The branch's name without a remote, such as ``cart`` for ``origin/cart``."""
        return self.branch.partition("/")[2] if self.kind == "fetched" else self.branch


class Clash(msgspec.Struct, frozen=True):
    """A predicted conflict in one file.

    Attributes:
        lines: the conflicting lines in our version of the file.
        ours_first: our lines were written before the other side's.
        other: the other side's file, if ``kind`` is ``numbered``.
        their_lines: the conflicting lines in the other side's version, if they are known.
        free_number: if ``kind`` is ``numbered``, the number that the later of the two files should take.
    """

    path: WirePath
    kind: Kind
    lines: Lines = ()
    ours_first: bool = False
    other: WirePath = ""
    their_lines: Lines = ()
    free_number: str = ""

    @property
    def is_about_number(self) -> bool:
        return self.kind == "numbered"

    @property
    def is_certain(self) -> bool:
        return self.kind not in ("driver", "unknown")


class Break(msgspec.Struct, frozen=True):
    """A pair of changes that Git merges without a conflict, although the merged code then fails.

    For three kinds, one side's file ``path`` uses ``name`` at ``lines``, and the opposite side has changed the file
    ``other``. It has removed the name (``gone``), removed the whole file (``module``), or given the name new
    ``parameters`` (``arguments``).

    For the other two kinds, our file ``path`` and their file ``other`` add the same name (``twice``) or the same number
    (``number``).

    Attributes:
        new_name: what ``name`` was renamed to, if known.
        new_path: the file to which it has moved, if known.
        is_ours: for the first three kinds, our side has changed ``other``.
        ours_first: for the last two kinds, our lines were written before the other side's.
        free_number: for the last kind, the number that the later of the two files should take.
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
    free_number: str = ""

    @property
    def is_about_number(self) -> bool:
        return self.kind == "number"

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
    """Where to find the other side's changes to ``paths`` on this machine: between ``base`` and ``tip``.

    Attributes:
        worktree: if some changes are uncommitted, the root of the worktree whose files replace the commit ``tip``.
        untracked: the new files in that worktree.
    """

    base: str
    tip: str
    paths: tuple[WirePath, ...]
    worktree: WirePath = ""
    untracked: tuple[WirePath, ...] = ()


class Conflict(msgspec.Struct, frozen=True):
    """A conflict between two sides.

    It has either ``files`` that Git cannot merge, or ``breaks``. So the same two sides may have two conflicts.

    Attributes:
        ours: a worktree or branch on this machine.
        since: when a hub first found the conflict, in Unix seconds, or 0.
        change: None if the other side's lines are not on this machine, or were not searched for.
        push_state: of the other side's changes to the conflicting files. It is '' for a base branch.
    """

    ours: Party
    theirs: Party
    files: tuple[Clash, ...]
    since: float = 0.0
    caveat: Caveat = ""
    breaks: tuple[Break, ...] = ()
    change: ChangeLocation | None = None
    push_state: PushState = ""

    @property
    def certain(self) -> list[Clash]:
        """The files that are known to conflict."""
        return [clash for clash in self.files if clash.is_certain]

    @property
    def with_driver(self) -> list[Clash]:
        """The files that conflict unless their merge driver resolves it."""
        return [clash for clash in self.files if clash.kind == "driver"]


class Gap(msgspec.Struct, frozen=True):
    """A side that was not compared, or only in part. ``why`` gives the reason and the remedy."""

    side: Party
    why: str


class LeftOut(msgspec.Struct, frozen=True):
    """Two sides for which the search for a `Break` was not finished. ``paths`` are their changed source files."""

    ours: Party
    theirs: Party
    why: str
    paths: tuple[WirePath, ...]

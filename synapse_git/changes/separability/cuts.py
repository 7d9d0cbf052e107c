"""What is asked of `divide`, and what it answers. Pure."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Literal, NamedTuple

from synapse_git.base import repo_paths
from synapse_git.changes.uncommitted import separation
from synapse_git.changes.uncommitted.separation import KeptLines
from synapse_git.history.lines.line_owners import Line, is_changed
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.languages import parsers
from synapse_git.languages.source import Source

Reason = Literal[
    "rewrite",
    "outdated",
    "superseded",
    "touch",
    "move",
    "rename",
    "syntax",
    "name",
    "needs",
    "filter",
    "one_piece",
    "unverified",
    "unparsed",
]
# These dependencies are only a doubt, so `commit --force` and `split --force` override them.
DOUBTS: tuple[Reason, ...] = ("name", "needs", "unparsed")


class Dependency(NamedTuple):
    """Why the changes of ``kept`` cannot be in the result without those of ``left_out``.

    ``line``: 1-based in the file as it is, 0 for the whole file. ``detail``: the reason in words, without the writers.
    """

    path: str
    line: int
    reason: Reason
    kept: Writers
    left_out: Writers
    detail: str

    @property
    def place(self) -> str:
        """As shown to the user."""
        return repo_paths.show(self.path) + (f":{self.line}" if self.line else "")


@dataclass(frozen=True)
class CutVersion:
    """One version of a file. ``path``: '' if there is no file. ``indexes``: of its lines among those of the `Cut`."""

    path: str
    indexes: Sequence[int]
    content: bytes

    @cached_property
    def source(self) -> Source:
        return parsers.source(self.path, self.content)

    @cached_property
    def rows(self) -> dict[int, int]:
        """The 0-based row of each of its lines, by index."""
        return {index: row for row, index in enumerate(self.indexes)}

    @cached_property
    def errors(self) -> list[set[int]]:
        """The indexes of the lines of each syntax error. One at the end of the file has the last line."""
        if not self.path:
            return []
        return [set(self.indexes[rows.start : rows.stop] or self.indexes[-1:]) for rows in self.source.errors]


class Paths(NamedTuple):
    """Where a file is before all of its changes, in the result, and now; '' where it does not exist."""

    base: str
    result: str
    whole: str


@dataclass(frozen=True)
class Cut:
    """A text file, of which the result has the selected lines. ``content``: those, with the commas that JSON needs.

    ``stays``: are changes with these owners in the result?
    ``is_earlier``: the result is a version that the file has really had, and that an undo goes back to.
    ``may_depend``: False if its added lines are older than all that is left out, and so need none of its names.
    """

    paths: Paths
    selection: KeptLines
    content: bytes
    stays: Callable[[Writers], bool]
    is_earlier: bool = False
    may_depend: bool = True

    @property
    def path(self) -> str:
        return self.paths.whole or self.paths.result or self.paths.base

    @property
    def lines(self) -> Sequence[Line]:
        return self.selection.lines

    @cached_property
    def base(self) -> CutVersion:
        return self._version(self.paths.base, [not line.added_by for line in self.lines])

    @cached_property
    def whole(self) -> CutVersion:
        return self._version(self.paths.whole, [not line.removed_by for line in self.lines])

    @cached_property
    def result(self) -> CutVersion:
        indexes = [index for index, is_kept in enumerate(self.selection.kept) if is_kept]
        for version in (self.whole, self.base):  # then it is parsed only once
            if (version.path, version.indexes, version.content) == (self.paths.result, indexes, self.content):
                return version
        return CutVersion(self.paths.result, indexes, self.content)

    @cached_property
    def is_divided(self) -> bool:
        """Has the file changes that stay, and others that are left out?"""
        return all(self.sides(index for index, line in enumerate(self.lines) if is_changed(line)))

    @cached_property
    def lacks_parser(self) -> bool:
        """Is the file code that we do not parse?"""
        return parsers.lacks_parser(self.path, self.whole.content or self.base.content)

    def sides(self, indexes: Iterable[int]) -> tuple[Writers, Writers]:
        """Who has changed these lines: those whose changes are in the result, and the others."""
        kept = left_out = NOBODY
        for index in indexes:
            for owners in filter(None, (self.lines[index].added_by, self.lines[index].removed_by)):
                if self.stays(owners):
                    kept |= owners
                else:
                    left_out |= owners
        return kept, left_out

    def line_number(self, index: int) -> int:
        """1-based in the file as it is. A removed line has that of the line below it."""
        return 1 + sum(not line.removed_by for line in self.lines[:index])

    def _version(self, path: str, has_line: Sequence[bool]) -> CutVersion:
        indexes = [index for index, is_there in enumerate(has_line) if is_there]
        return CutVersion(path, indexes, separation.join([self.lines[index].text for index in indexes]))

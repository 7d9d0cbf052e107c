"""The input (`Cut`) and output (`Dependency`) of `divide`, which checks whether changes can be separated.

A partial commit or an undo keeps some changes of a file and leaves out the others. A `Cut` compares three versions of
that file:

- ``base``: before all of the changes.
- ``whole``: with all of the changes, as the file is now.
- ``result``: with only the changes that stay.

`Cut.lines` lists the lines of all versions together, including removed lines. An "index" is a position in that list. A
"row" is a 0-based position in one version. A "writer" is an agent or the user. This module does no I/O.
"""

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
# Dependencies with these reasons are only suspected, so `commit --force` and `split --force` override them.
DOUBTS: tuple[Reason, ...] = ("name", "needs", "unparsed")


class Dependency(NamedTuple):
    """A reason why the changes of the writers ``kept`` cannot stay without those of the writers ``left_out``.

    Attributes:
        line: the 1-based line number in the current file, or 0 for the file as a whole.
        detail: the reason in words, without naming the writers.
    """

    path: str
    line: int
    reason: Reason
    kept: Writers
    left_out: Writers
    detail: str

    @property
    def place(self) -> str:
        """The location as shown to the user, such as ``a.py:12``."""
        return repo_paths.show(self.path) + (f":{self.line}" if self.line else "")


@dataclass(frozen=True)
class CutVersion:
    """One version of a file: the base, the result or the whole file.

    Attributes:
        path: '' if the file does not exist in this version.
        indexes: for each line of this version, its index in `Cut.lines`.
    """

    path: str
    indexes: Sequence[int]
    content: bytes

    @cached_property
    def source(self) -> Source:
        return parsers.source(self.path, self.content)

    @cached_property
    def rows(self) -> dict[int, int]:
        """A map from an index in `Cut.lines` to the 0-based row in this version, for the lines that it has."""
        return {index: row for row, index in enumerate(self.indexes)}

    @cached_property
    def errors(self) -> list[set[int]]:
        """For each syntax error, the indexes of its lines. An error at the end of the file gets the last line."""
        if not self.path:
            return []
        return [set(self.indexes[rows.start : rows.stop] or self.indexes[-1:]) for rows in self.source.errors]


class Paths(NamedTuple):
    """A file's path before all of its changes, in the result, and now. A path is '' if the file does not exist then."""

    base: str
    result: str
    whole: str


@dataclass(frozen=True)
class Cut:
    """A text file, with a choice of which of its changes stay in the result.

    Attributes:
        selection: all lines, and which of them the result has.
        content: the result's text: the selected lines, with commas adjusted as JSON requires.
        stays: returns true if the changes of the given writers are in the result.
        is_earlier: the result is a version that the file has really had, such as one that an undo goes back to.
        may_depend: False if the result's added lines are older than all left-out changes, and so cannot use names that
            those define.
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
        # Reuse an equal version, so that the text is parsed only once.
        for version in (self.whole, self.base):
            if (version.path, version.indexes, version.content) == (self.paths.result, indexes, self.content):
                return version
        return CutVersion(self.paths.result, indexes, self.content)

    @cached_property
    def is_divided(self) -> bool:
        """True if the file has both changes that stay and changes that are left out."""
        return all(self.sides(index for index, line in enumerate(self.lines) if is_changed(line)))

    @cached_property
    def lacks_parser(self) -> bool:
        """True if the file is code that we do not parse."""
        return parsers.lacks_parser(self.path, self.whole.content or self.base.content)

    def sides(self, indexes: Iterable[int]) -> tuple[Writers, Writers]:
        """Return the writers of these lines as two sets: those whose changes stay, and those left out."""
        kept = left_out = NOBODY
        for index in indexes:
            for owners in filter(None, (self.lines[index].added_by, self.lines[index].removed_by)):
                if self.stays(owners):
                    kept |= owners
                else:
                    left_out |= owners
        return kept, left_out

    def line_number(self, index: int) -> int:
        """Return the 1-based number of a line in the current file. A removed line gets the number of the next line."""
        return 1 + sum(not line.removed_by for line in self.lines[:index])

    def _version(self, path: str, has_line: Sequence[bool]) -> CutVersion:
        indexes = [index for index, is_there in enumerate(has_line) if is_there]
        return CutVersion(path, indexes, separation.join([self.lines[index].text for index in indexes]))

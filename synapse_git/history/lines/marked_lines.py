"""A file as the list of its lines, each with who added and who removed it, and the queries on that list. Pure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import repeat
from typing import NamedTuple

import msgspec

from synapse_git.history.lines import (
    line_matching,
    line_order,
)
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, Writer, Writers

FRESH: Writers = frozenset({Writer(("\0",))})


class Line(NamedTuple):
    """One line of a file, with who added and who removed it.

    ``added_by`` is empty for a line of HEAD, and ``removed_by`` for one that is in the file now.
    ``touch_up``: the last one that another agent has made to an uncommitted line. The line is still its adder's.
    ``corrects``: the agent that the person has corrected by adding or removing this line; see `line_corrections`.
    ``is_only_deleted``: the write that removed this uncommitted line added nothing to the file.
    ``is_moved``: HEAD has this removed line elsewhere, and its adder has only moved it. `moved_lines` works that out.
    """

    text: bytes
    added_by: Writers = NOBODY
    removed_by: Writers = NOBODY
    touch_up: TouchUp | None = None
    corrects: Writers = NOBODY
    is_only_deleted: bool = False
    is_moved: bool = False

    @property
    def first_text(self) -> bytes:
        """The text that its adder gave it, before any touch-up."""
        if self.touch_up and self.added_by and not self.is_crossing:
            *_, first = self.touch_up.with_earlier()
            return first.before[0]
        return self.text

    @property
    def is_crossing(self) -> bool:
        """Was it never in the file, but is HEAD's line above with a touch-up that its replacement got?"""
        return self.touch_up is not None and line_order.overlap(self.touch_up.by, self.added_by)


STORED_FIELDS = Line._fields.index("is_moved")
"""How many fields of a line the history keeps."""


class Undone(msgspec.Struct, frozen=True, omit_defaults=True):
    """A change of ``owners`` that is not in the file any more: the fingerprints of the lines it added and removed.

    ``corrections``: the added lines that had `Line.corrects`, with that.
    """

    owners: Writers
    added: tuple[bytes, ...] = ()
    removed: tuple[bytes, ...] = ()
    corrections: tuple[tuple[bytes, Writers], ...] = ()

    @property
    def size(self) -> int:
        """How many significant lines it has."""
        return sum(map(is_significant, (*self.added, *self.removed)))

    def is_in(self, added: Counter[bytes], removed: Counter[bytes]) -> bool:
        """Does a change that adds and removes these lines have at least half of this one?"""
        found = sum(is_significant(text) for text in self.added if added[text])
        found += sum(is_significant(text) for text in self.removed if removed[text])
        return found > 0 and 2 * found >= self.size


class Written(NamedTuple):
    """The lines after a write, and the earlier changes that it has undone."""

    lines: list[Line]
    undone: list[Undone]


def from_head(texts: Iterable[bytes]) -> list[Line]:
    """Make lines that nobody has changed."""
    return marked_like(Line(b""), texts)


def marked_like(model: Line, texts: Iterable[bytes]) -> list[Line]:
    """A line for each of ``texts``, with all other fields from ``model``."""
    fields = zip(texts, *map(repeat, model[1:]), strict=False)
    # Every edit builds all lines of its file, and the constructor of a named tuple takes twice as long as this.
    return list(map(tuple.__new__, repeat(Line), fields))


def current(lines: Iterable[Line]) -> list[bytes]:
    """The file as it is now."""
    return [line.text for line in lines if not line.removed_by]


def owners(lines: Iterable[Line]) -> Writers:
    """Everybody who has an uncommitted change in the file."""
    found: set[Writer] = set()
    for line in lines:
        if line.added_by or line.removed_by:
            found.update(line.added_by, line.removed_by)
    return frozenset(found)


def is_changed(line: Line) -> bool:
    """Has anybody added or removed the line since HEAD?"""
    return bool(line.added_by or line.removed_by)


def touch_ups(lines: Iterable[Line]) -> Iterator[tuple[Line, TouchUp]]:
    """All touch-ups of the lines that are in the file."""
    for line in lines:
        if line.touch_up and not line.removed_by:
            yield from ((line, touch_up) for touch_up in line.touch_up.with_earlier())


def with_only(lines: Iterable[Line], chosen: Callable[[Writer], bool]) -> list[bytes]:
    """HEAD with the changes of the chosen writers alone."""
    texts = [
        line.text
        for line in lines
        if (not line.added_by or any(map(chosen, line.added_by))) and not any(map(chosen, line.removed_by))
    ]
    return line_matching.with_ends(texts)


def is_reformatted(original: Line, line: Line) -> bool:
    """Has the writer of ``line`` only changed the spacing inside of ``original``, a line of HEAD?"""
    if original.added_by or not line_order.overlap(original.removed_by, line.added_by):
        return False
    is_same_depth = line_matching.indentation(original.text) == line_matching.indentation(line.text)
    return is_same_depth and line_matching.canonical(original.text) == line_matching.canonical(line.text)


def is_foreign(line: Line, writer: Writer) -> bool:
    """Is it somebody else's uncommitted line to an agent? What the person changes in a line makes it the person's."""
    is_typed = bool(line.added_by) and all(owner.how != "git" for owner in line.added_by)
    return is_typed and bool(writer.agents) and not line_order.overlap(line.added_by, frozenset({writer}))


def unchanged_texts(lines: Iterable[Line]) -> set[bytes]:
    return {line.text for line in lines if not is_changed(line)}


def live_bounds(lines: Sequence[Line]) -> list[int]:
    """The indexes of the lines that are in the file, between -1 and the length."""
    live = [index for index, line in enumerate(lines) if not line.removed_by]
    return [-1, *live, len(lines)]


def removers_at(lines: Sequence[Line], index: int) -> Writers:
    """Who has taken this line out of the file. A touch-up that only crosses that removal has not."""
    for below in lines[index + 1 : index + 2]:
        if below.is_crossing and below.removed_by:
            return below.removed_by
    return lines[index].removed_by


def undone_by_owners(added: Iterable[Line], removed: Iterable[tuple[Writers, bytes]]) -> list[Undone]:
    groups = defaultdict[Writers, tuple[list[bytes], list[bytes]]](lambda: ([], []))
    corrections = defaultdict[Writers, list[tuple[bytes, Writers]]](list)
    for line in added:
        groups[line.added_by][0].append(fingerprint(line.text))
        if line.corrects:
            corrections[line.added_by].append((fingerprint(line.text), line.corrects))
    for marks, text in removed:
        groups[marks][1].append(fingerprint(text))
    return [
        Undone(marks, tuple(adds), tuple(removes), tuple(corrections[marks]))
        for marks, (adds, removes) in groups.items()
    ]

"""Represent a file as a list of lines, each marked with who added it and who removed it.

The list has the lines of HEAD and the uncommitted lines, in order. A removed line can stay in the list, so that one
writer's changes can be committed or undone without the others'. If Ana changes HEAD's `limit = 30`, the list has::

    text         added_by  removed_by
    limit = 30             Ana
    limit = 25   Ana

Both columns are sets of writers, and `line_order.overlap` is true if two such sets may have a writer in common. Read
`Line` first, and then `with_only`, which builds the file with only some writers' changes.

A "touch-up" is a change of only a line's layout, its declaration's keyword, or a name that is being renamed. A line's
"fingerprint" is its text without what a formatter changes. A line is "significant" if it has a letter or digit, unlike
a blank line or a lone bracket. This module does no I/O.
"""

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

# A placeholder for the writer of a line that has just been added or removed. `line_owners.assign_fresh` replaces it.
FRESH: Writers = frozenset({Writer(("\0",))})


class Line(NamedTuple):
    """One line of a file, with who added it and who removed it.

    Attributes:
        added_by: empty for a line of HEAD.
        removed_by: empty for a line that is in the file now.
        touch_up: the latest touch-up that another agent has made to this uncommitted line. It leaves ``added_by`` as
            is.
        corrects: the agent whose work the user has corrected by adding or removing this line; see `line_corrections`.
        is_only_deleted: the write that removed this uncommitted line added nothing to the file.
        is_moved: HEAD has this removed line elsewhere, and its adder has only moved it. `moved_lines` sets this.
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
        """Return the text that the line had when it was added, before any touch-up."""
        if self.touch_up and self.added_by and not self.is_crossing:
            *_, first = self.touch_up.with_earlier()
            return first.before[0]
        return self.text

    @property
    def is_crossing(self) -> bool:
        """Return true if this line was never in the file, and only shows a touch-up applied to HEAD's line above it.

        Say Ana changes HEAD's ``f(a)`` to ``f(a, 1)``, and Ben then renames ``a`` to ``b``. The list gets the crossing
        ``f(b)``, added by Ben and removed by Ana. That makes Ben's rename complete without Ana's change.
        """
        return self.touch_up is not None and line_order.overlap(self.touch_up.by, self.added_by)


STORED_FIELDS = Line._fields.index("is_moved")
"""How many fields of a `Line` the edit history stores."""


class Undone(msgspec.Struct, frozen=True, omit_defaults=True):
    """A change by ``owners`` that is no longer in the file, as after Ben has overwritten the file without it.

    Attributes:
        added: the fingerprints of the lines that the change had added.
        removed: the fingerprints of the lines that it had removed.
        corrections: the fingerprint and the `Line.corrects` of each added line that was a correction.
    """

    owners: Writers
    added: tuple[bytes, ...] = ()
    removed: tuple[bytes, ...] = ()
    corrections: tuple[tuple[bytes, Writers], ...] = ()

    @property
    def size(self) -> int:
        """Return the number of significant lines in the change."""
        return sum(map(is_significant, (*self.added, *self.removed)))

    def is_in(self, added: Counter[bytes], removed: Counter[bytes]) -> bool:
        """Return true if ``added`` and ``removed`` have at least half of this change's significant lines."""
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
    """Return a line for each of ``texts``, with all other fields copied from ``model``."""
    fields = zip(texts, *map(repeat, model[1:]), strict=False)
    # Every edit builds all lines of its file, and the constructor of a named tuple takes twice as long as this.
    return list(map(tuple.__new__, repeat(Line), fields))


def current(lines: Iterable[Line]) -> list[bytes]:
    """Return the text of each line that is in the file now."""
    return [line.text for line in lines if not line.removed_by]


def owners(lines: Iterable[Line]) -> Writers:
    """Return everybody who has an uncommitted change in the file."""
    found: set[Writer] = set()
    for line in lines:
        if line.added_by or line.removed_by:
            found.update(line.added_by, line.removed_by)
    return frozenset(found)


def is_changed(line: Line) -> bool:
    """Return true if somebody has added or removed the line since HEAD."""
    return bool(line.added_by or line.removed_by)


def touch_ups(lines: Iterable[Line]) -> Iterator[tuple[Line, TouchUp]]:
    """Yield each touch-up, earlier ones included, of the lines that are in the file now, together with its line."""
    for line in lines:
        if line.touch_up and not line.removed_by:
            yield from ((line, touch_up) for touch_up in line.touch_up.with_earlier())


def with_only(lines: Iterable[Line], chosen: Callable[[Writer], bool]) -> list[bytes]:
    r"""Return HEAD's version of the file with only the changes of the chosen writers applied.

    Here Ana has replaced HEAD's line, and Ben has added another:

    >>> ana, ben = frozenset({Writer(("ana",))}), frozenset({Writer(("ben",))})
    >>> lines = [Line(b"a = 1\n", removed_by=ana), Line(b"a = 2\n", added_by=ana), Line(b"b = 3\n", added_by=ben)]
    >>> with_only(lines, lambda writer: writer in ben)
    [b'a = 1\n', b'b = 3\n']
    """
    texts = [
        line.text
        for line in lines
        if (not line.added_by or any(map(chosen, line.added_by))) and not any(map(chosen, line.removed_by))
    ]
    return line_matching.with_ends(texts)


def is_reformatted(original: Line, line: Line) -> bool:
    """Return true if the writer of ``line`` has only changed the spacing within ``original``, a line of HEAD.

    >>> ana = frozenset({Writer(("Ana",))})
    >>> is_reformatted(Line(b"limit=30", removed_by=ana), Line(b"limit = 30", added_by=ana))
    True
    """
    if original.added_by or not line_order.overlap(original.removed_by, line.added_by):
        return False
    is_same_depth = line_matching.indentation(original.text) == line_matching.indentation(line.text)
    return is_same_depth and line_matching.canonical(original.text) == line_matching.canonical(line.text)


def is_foreign(line: Line, writer: Writer) -> bool:
    """Return true if ``writer`` is an agent, and ``line`` is an uncommitted line of somebody else (not of Git).

    No line is foreign to the user, because any change that the user makes to a line makes it the user's.
    """
    # ``how`` is "git" for a line that a merge or rebase wrote, and the user is the writer without ``agents``.
    is_authored = bool(line.added_by) and all(owner.how != "git" for owner in line.added_by)
    return is_authored and bool(writer.agents) and not line_order.overlap(line.added_by, frozenset({writer}))


def unchanged_texts(lines: Iterable[Line]) -> set[bytes]:
    return {line.text for line in lines if not is_changed(line)}


def live_bounds(lines: Sequence[Line]) -> list[int]:
    """Return the indexes of the lines that are in the file now, with -1 in front and ``len(lines)`` at the end."""
    live = [index for index, line in enumerate(lines) if not line.removed_by]
    return [-1, *live, len(lines)]


def removers_at(lines: Sequence[Line], index: int) -> Writers:
    """Return who has taken the line at ``index`` out of the file.

    That is usually its ``removed_by``. But in the example of `Line.is_crossing`, HEAD's `f(a)` is marked as removed by
    Ben, who only renamed `a`. It is Ana who took the line out, and she is the remover of the crossing below it.
    """
    for below in lines[index + 1 : index + 2]:
        if below.is_crossing and below.removed_by:
            return below.removed_by
    return lines[index].removed_by


def undone_by_owners(added: Iterable[Line], removed: Iterable[tuple[Writers, bytes]]) -> list[Undone]:
    """Group undone changes into one `Undone` for each set of owners.

    Args:
        added: the lines whose addition was undone.
        removed: the removers and the text of each line whose removal was undone.
    """
    # For each set of owners, the fingerprints of its added lines and those of its removed lines.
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

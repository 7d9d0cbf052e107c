"""Decide which removed lines move along with their block, and where they go in its new place.

The history keeps a removed line at its position until the removal is committed. Say Ana changes `limit = 30` to `limit
= 25`, and Ben then moves the class. If Ben commits only his move, the class must have `limit = 30` in its new place,
although no file ever had that line there. So the removed line has to move with the class. This module does no I/O.
"""

from collections.abc import Collection, Iterator, Sequence
from itertools import groupby, takewhile
from typing import NamedTuple

from synapse_git.history.lines.line_matching import indentation, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line


class Removal(NamedTuple):
    """A removed line and its position.

    Attributes:
        row: the index, among the block's present lines, of the line below it.
        head_row: how many of HEAD's lines come before it.
    """

    row: int
    head_row: int
    line: Line


def in_file(lines: Sequence[Line]) -> list[Removal]:
    """List the removed lines of a file. Their rows count from the top of the file.

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> lines = [Line(b"class Cart:"), Line(b"  limit = 30", removed_by=ana), Line(b"  limit = 25", added_by=ana)]
    >>> [(removal.row, removal.line.text) for removal in in_file(lines)]
    [(1, b'  limit = 30')]
    """
    removals = []
    row = head_row = 0
    for line in lines:
        # ``removed_by`` is empty for a line that is in the file now, and ``added_by`` is empty for a line of HEAD.
        if line.removed_by:
            removals.append(Removal(row, head_row, line))
        else:
            row += 1
        if not line.added_by:
            head_row += 1
    return removals


def with_anchors(
    block: Sequence[Line], removals: Sequence[Removal], moved_rows: Collection[int]
) -> Iterator[tuple[Removal, int]]:
    """Yield each removal that moves along with ``moved_rows``, paired with the moved row directly below or above it.

    ``block`` has the present lines, which the rows refer to. Here Ana has deleted three lines, and the class then
    moves. Only the two lines that were part of the class move with it:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> lines = [
    ...     Line(b"@dataclass", removed_by=ana),
    ...     Line(b"class Cart:"),
    ...     Line(b"  items = []"),
    ...     Line(b"  limit = 30", removed_by=ana),
    ...     Line(b"DEBUG = True", removed_by=ana),
    ... ]
    >>> [(removal.line.text, row) for removal, row in with_anchors(lines[1:3], in_file(lines), moved_rows={0, 1})]
    [(b'@dataclass', 0), (b'  limit = 30', 1)]
    """
    code_rows = [row for row in moved_rows if block[row].text.strip()]
    if not code_rows:
        return
    first, last = min(code_rows), max(code_rows)
    depth = min(_depth(block[row]) for row in code_rows)
    for row, group in groupby(removals, lambda removal: removal.row):
        run = list(group)
        # The removals in `run` lie between the rows `row - 1` and `row`. Attach them to the lower one if it moves and
        # is not past the block's last code, and else to the upper one.
        anchor = row if row in moved_rows and row <= last else row - 1
        if anchor not in moved_rows or not first <= row <= last + 1:
            continue
        # A line that was removed at the top or bottom edge of the block may belong to the neighbouring code, which does
        # not move.
        if row == first:
            run = _at_start(run, block[first])
        elif row > last:
            run = _at_end(run, depth)
        for removal in run:
            yield removal, anchor


def _at_start(run: Sequence[Removal], first: Line) -> list[Removal]:
    """Return the removals just above the block that belong to it: what its ``first`` line replaced, or decorators.

    Above `class Cart:`, a removed `@dataclass` belongs to the class. So does a removed `class Basket:`, if its remover
    added `class Cart:`. A removed `import os` above a class line of HEAD does not.
    """
    adjacent = list(takewhile(lambda removal: removal.line.text.strip(), reversed(run)))[::-1]
    # The writer who removed the nearest line also added ``first``, so this is a replacement.
    if adjacent and overlap(adjacent[-1].line.removed_by, first.added_by):
        return adjacent
    if adjacent and adjacent[-1].line.text.lstrip().startswith(b"@"):
        return adjacent
    return []


def _at_end(run: Sequence[Removal], depth: int) -> list[Removal]:
    """Return the removals just below the block that were nested in it. ``depth`` is the block's least indentation.

    >>> run = [Removal(2, 2, Line(text)) for text in (b"  limit = 30", b"", b"def main():", b"  run()")]
    >>> [removal.line.text for removal in _at_end(run, depth=0)]
    [b'  limit = 30']
    """
    nested = list(takewhile(lambda removal: _depth(removal.line) > depth or not removal.line.text.strip(), run))
    while nested and not nested[-1].line.text.strip():
        nested.pop()
    return nested


def reindented(text: bytes, before: bytes, after: bytes) -> bytes:
    r"""Change the indentation of ``text`` in the way that a neighbouring line's changed from ``before`` to ``after``.

    The neighbour may have been indented, dedented, or converted from spaces to tabs:

    >>> reindented(b"    limit = 30", before=b"class A:", after=b"  class A:")
    b'      limit = 30'
    >>> reindented(b"    limit = 30", before=b"  class A:", after=b"class A:")
    b'  limit = 30'
    >>> reindented(b"  limit = 30", before=b"  size = 1", after=b"\tsize = 1")
    b'\tlimit = 30'
    """
    old, new = indentation(before), indentation(after)
    if not text.strip():
        return text
    if new.endswith(old):
        return new.removesuffix(old) + text
    if old.endswith(new):
        return text.removeprefix(old.removesuffix(new))
    return text.replace(old, new, 1)


def nearest_code(block: Sequence[Line], moved_rows: Collection[int], anchor: int) -> int:
    """Return the moved row nearest to ``anchor`` that shows the block's indentation, preferring a row with words.

    >>> nearest_code([Line(b"  run()"), Line(b"}"), Line(b"")], moved_rows={0, 1, 2}, anchor=2)
    0
    """
    return min(moved_rows, key=lambda row: (not is_significant(block[row].text), abs(row - anchor)))


def _depth(line: Line) -> int:
    return len(indentation(line.text))

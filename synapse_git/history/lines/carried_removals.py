"""Decide which removed lines go along when their block moves, and where they stand at its new place. Pure.

Suppose that one agent has changed `limit = 30` to `limit = 25`, and another then moves the class. The move alone has
`limit = 30` at the new place, although no file ever had that line there.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import groupby, takewhile
from typing import NamedTuple

from synapse_git.history.lines.line_matching import indentation, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line


class Removal(NamedTuple):
    """A ``line`` that was removed above the block's line ``row``. ``head_row``: how many of HEAD's lines precede it."""

    row: int
    head_row: int
    line: Line


def in_file(lines: Sequence[Line]) -> list[Removal]:
    """List the removed lines, with the whole file as their block."""
    removals = []
    row = head_row = 0
    for line in lines:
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
    """Yield each removal that goes along, with the moved row directly below or above it."""
    code_rows = [row for row in moved_rows if block[row].text.strip()]
    if not code_rows:
        return
    first, last = min(code_rows), max(code_rows)
    depth = min(_depth(block[row]) for row in code_rows)
    for row, group in groupby(removals, lambda removal: removal.row):
        run = list(group)
        anchor = row if row in moved_rows and row <= last else row - 1
        if anchor not in moved_rows or not first <= row <= last + 1:
            continue
        # At the edges, a removed line may as well be part of the neighbouring code, which stays.
        if row == first:
            run = _at_start(run, block[first])
        elif row > last:
            run = _at_end(run, depth)
        for removal in run:
            yield removal, anchor


def _at_start(run: Sequence[Removal], first: Line) -> list[Removal]:
    """Select the lines that the block's ``first`` line has replaced, or the decorators that it has lost."""
    adjacent = list(takewhile(lambda removal: removal.line.text.strip(), reversed(run)))[::-1]
    if adjacent and overlap(adjacent[-1].line.removed_by, first.added_by):
        return adjacent
    if adjacent and adjacent[-1].line.text.lstrip().startswith(b"@"):
        return adjacent
    return []


def _at_end(run: Sequence[Removal], depth: int) -> list[Removal]:
    """Select the lines that were nested in the block, whose outermost line has this ``depth``."""
    nested = list(takewhile(lambda removal: _depth(removal.line) > depth or not removal.line.text.strip(), run))
    while nested and not nested[-1].line.text.strip():
        nested.pop()
    return nested


def reindented(text: bytes, before: bytes, after: bytes) -> bytes:
    """Shift ``text`` as far as the move has shifted its neighbour, which was ``before`` and is ``after``."""
    old, new = indentation(before), indentation(after)
    if not text.strip():
        return text
    if new.endswith(old):
        return new.removesuffix(old) + text
    if old.endswith(new):
        return text.removeprefix(old.removesuffix(new))
    return text.replace(old, new, 1)


def nearest_code(block: Sequence[Line], moved_rows: Collection[int], anchor: int) -> int:
    """Find the moved row next to ``anchor`` that shows how the block is indented."""
    return min(moved_rows, key=lambda row: (not is_significant(block[row].text), abs(row - anchor)))


def _depth(line: Line) -> int:
    return len(indentation(line.text))

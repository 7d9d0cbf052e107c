"""Find the runs of lines that one hunk of a change removes and another adds. Pure.

A diff joins either half of such a move with whatever a neighbour has changed right beside it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from itertools import permutations
from typing import NamedTuple

from synapse_git.history.lines.line_matching import Hunk

# Each hunk is compared with each other one.
_MAX_HUNKS = 200


class MoveHalf(NamedTuple):
    """The removal or the insertion of a moved run, as ``part`` of the hunk ``number``.

    ``parts``: all of that hunk in ascending parts. ``fills_side``: the hunk removes, or adds, no other lines.
    """

    number: int
    part: Hunk
    parts: tuple[Hunk, ...]
    fills_side: bool


class MovedRun(NamedTuple):
    """``text``: the hashed words of the run. ``passed``: those of the lines between its two places.

    Whoever moves the passed lines in the opposite direction makes the same change.
    """

    removal: MoveHalf
    insertion: MoveHalf
    text: bytes
    passed: bytes


def find(old: Sequence[bytes], hunks: Sequence[Hunk], hashed: Callable[[bytes], bytes]) -> Iterator[MovedRun]:
    """Yield the runs that fill a side of one hunk, and begin or end the opposite side of another."""
    if len(hunks) > _MAX_HUNKS:
        return

    def text_of(lines: Sequence[bytes]) -> bytes:
        return b"".join(map(hashed, lines))

    for (source_number, source), (target_number, target) in permutations(enumerate(hunks), 2):
        size = min(source.end - source.start, len(target.new))
        if not size:
            continue
        for at_start in (True, False):
            removal = _removal(source_number, source, size, at_start=at_start)
            insertion = _insertion(target_number, target, size, at_start=at_start)
            text = text_of(insertion.part.new)
            if text and text == text_of(old[removal.part.start : removal.part.end]):
                passed = old[min(source.end, target.end) : max(source.start, target.start)]
                yield MovedRun(removal, insertion, text, text_of(passed))
                break


def _removal(number: int, hunk: Hunk, size: int, *, at_start: bool) -> MoveHalf:
    start, end, new = hunk
    if at_start:
        part = Hunk(start, start + size, [])
        parts = _not_empty(part, Hunk(part.end, end, new))
    else:
        part = Hunk(end - size, end, [])
        parts = _not_empty(Hunk(start, part.start, new), part)
    return MoveHalf(number, part, parts, fills_side=size == end - start)


def _insertion(number: int, hunk: Hunk, size: int, *, at_start: bool) -> MoveHalf:
    start, end, new = hunk
    if at_start:
        part = Hunk(start, start, new[:size])
        parts = _not_empty(part, Hunk(start, end, new[size:]))
    else:
        part = Hunk(end, end, new[-size:])
        parts = _not_empty(Hunk(start, end, new[:-size]), part)
    return MoveHalf(number, part, parts, fills_side=size == len(new))


def _not_empty(*hunks: Hunk) -> tuple[Hunk, ...]:
    return tuple(hunk for hunk in hunks if hunk.new or hunk.start < hunk.end)

"""Find moved lines: a run of consecutive lines that one hunk removes and another hunk adds.

If somebody else has changed lines right next to the old or the new position, a diff puts that change and the moved
lines into one hunk. So each hunk is also split into the moved part and the rest. This module does no I/O.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import permutations
from typing import NamedTuple

from synapse_git.history.lines.line_matching import Hunk

# With more hunks, no moves are searched for, because every pair of hunks has to be compared.
_MAX_HUNKS = 200


class MoveHalf(NamedTuple):
    """Either the removal or the insertion of moved lines.

    Attributes:
        number: the index of the hunk that contains it.
        part: the removal or insertion alone, as a hunk.
        parts: the whole hunk, split into ``part`` and the rest, from top to bottom.
        fills_side: the hunk removes no other lines (for a removal), or adds no other lines (for an insertion).
    """

    number: int
    part: Hunk
    parts: tuple[Hunk, ...]
    fills_side: bool


class MovedRun(NamedTuple):
    """A run of lines that was removed in one place and inserted in another.

    Attributes:
        text: the hashed words of the moved lines.
        passed: the hashed words of the lines between the two places. Moving those lines in the opposite direction makes
            the same change.
    """

    removal: MoveHalf
    insertion: MoveHalf
    text: bytes
    passed: bytes


def find(old: Sequence[bytes], hunks: Sequence[Hunk], hashed: Callable[[bytes], bytes]) -> Iterator[MovedRun]:
    """Yield the moves among ``hunks``. ``hashed`` reduces a line to what is compared.

    The moved lines must be all that one hunk removes or adds. In the other hunk they must come first or last.

    >>> old = [b"a", b"b", b"c"]
    >>> [move] = find(old, [Hunk(0, 1, []), Hunk(3, 3, [b"a", b"new"])], bytes)
    >>> move.text, move.passed, [part.new for part in move.insertion.parts]
    (b'a', b'bc', [[b'a'], [b'new']])
    """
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

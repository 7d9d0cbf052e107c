"""Find the blocks that removed and added lines have in common. Pure.

A block is three equal lines in a row that have words. Layout does not count, and neither do imports: two files have
those and short idioms in common by chance. The first line of a definition counts twice, since it has a name.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from synapse_git.history.lines import line_matching
from synapse_git.history.lines.definition_diff import defined_name
from synapse_git.history.lines.line_matching import fingerprint, is_significant

MIN_LINES = 3
MIN_LINES_IN_ONE_CHANGE = 2
"""Fewer lines suffice where one change is known to have both removed and added them."""
# The second words tell an import from a sentence that begins with "from" or "use".
_IMPORT = re.compile(
    rb"\s*(import\b|#include\b|from\s+\S+\s+import\b|(use|using)\s.*[;{]\s*$|use\s+[A-Z]\S*\s*$)|.*\brequire\("
)
# A definition that moves to another module often gets one of these.
_VISIBILITY = re.compile(rb"^\s*(?:export|pub) +")
# Bounds for very repetitive text: the places that are tried for one block, and the rounds of matching.
_MAX_PLACES = 20
_MAX_ROUNDS = 10

Runs = Sequence[Sequence[bytes]]
"""Several runs of consecutive lines."""


class RunPosition(NamedTuple):
    """Of a line among `Runs`."""

    run: int
    row: int


class _Block(NamedTuple):
    """Its starts and its length count only the lines of `_Side.keys`."""

    removed_start: int
    added_start: int
    length: int


def changed_rows(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[range, range]]:
    """For each change that is more than layout, its rows in ``old`` and in ``new``."""
    old_code = [fingerprint(text) + b"\n" for text in old]
    new_code = [fingerprint(text) + b"\n" for text in new]
    shift = 0
    for start, end, added in line_matching.hunks(old_code, new_code):
        yield range(start, end), range(start + shift, start + shift + len(added))
        shift += len(added) - (end - start)


def code_of(text: bytes) -> bytes:
    """Reduce a line to what a move keeps of it: its fingerprint, without a word that exports it."""
    return fingerprint(_VISIBILITY.sub(b"", text))


def is_import(text: bytes) -> bool:
    return bool(_IMPORT.match(text))


def has_block(texts: Sequence[bytes], min_lines: int = MIN_LINES) -> bool:
    return sum(map(_weight, texts)) >= min_lines


def pair_lines(removed: Runs, added: Runs, min_lines: int = MIN_LINES) -> dict[RunPosition, RunPosition]:
    """For each removed line in a common block, where it was added. No added line is used twice."""
    old, new = _Side(removed), _Side(added)
    pairs = {}
    for _ in range(_MAX_ROUNDS):
        blocks = sorted(_blocks(old, new, min_lines), key=lambda block: -block.length)
        if not blocks:
            break
        for removed_start, added_start, length in blocks:
            if None in old.keys[removed_start : removed_start + length]:
                continue  # a longer block took these lines; the next round may find others
            sources, targets = old.take(removed_start, length), new.take(added_start, length)
            source_code = [old.unpaired[position] for position in sources]
            target_code = [new.unpaired[position] for position in targets]
            for at_source, at_target in line_matching.equal_pairs(source_code, target_code):
                source, target = sources[at_source], targets[at_target]
                pairs[source] = target
                del old.unpaired[source], new.unpaired[target]
    return pairs


class _Side:
    """``keys``: the fingerprints of the lines that count. None ends a run, or stands for a line that is taken.

    ``unpaired``: the fingerprints of all lines that have no partner yet.
    """

    def __init__(self, runs: Runs) -> None:
        self.keys: list[bytes | None] = []
        self.unpaired: dict[RunPosition, bytes] = {}
        self._positions: list[RunPosition] = []
        for run, texts in enumerate(runs):
            for row, text in enumerate(texts):
                self.unpaired[RunPosition(run, row)] = fingerprint(text)
                for _ in range(_weight(text)):
                    self.keys.append(code_of(text))
                    self._positions.append(RunPosition(run, row))
            self.keys.append(None)
            self._positions.append(RunPosition(run, len(texts)))

    def opening(self, start: int, length: int) -> tuple[bytes | None, ...]:
        return tuple(self.keys[start : start + length])

    def take(self, start: int, length: int) -> list[RunPosition]:
        """Use up a block. Returns its lines, with the blank lines, brackets and imports in and around it."""
        self.keys[start : start + length] = [None] * length
        run, end_row = self._positions[start + length]
        first_row = 0
        if start and self._positions[start - 1].run == run:
            first_row = self._positions[start - 1].row + 1
        positions = (RunPosition(run, row) for row in range(first_row, end_row))
        return [position for position in positions if position in self.unpaired]


def _blocks(old: _Side, new: _Side, min_lines: int) -> Iterator[_Block]:
    """The longest block at each place of ``new``. Two of them may overlap in ``old``."""
    places = defaultdict[tuple[bytes | None, ...], list[int]](list)
    for start in range(len(old.keys)):
        if None not in old.opening(start, min_lines):
            places[old.opening(start, min_lines)].append(start)
    start = 0
    while start < len(new.keys):
        longest = _Block(0, start, 0)
        for place in places.get(new.opening(start, min_lines), [])[:_MAX_PLACES]:
            length = min_lines
            while old.keys[place + length] and old.keys[place + length] == new.keys[start + length]:
                length += 1
            if length > longest.length:
                longest = _Block(place, start, length)
        if longest.length:
            yield longest
        start += longest.length or 1


def _weight(text: bytes) -> int:
    if not is_significant(text) or is_import(text):
        return 0
    return 2 if defined_name(text) else 1

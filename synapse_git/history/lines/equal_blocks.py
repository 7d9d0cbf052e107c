"""Find the blocks that removed and added lines have in common, in order to detect moved code.

Say Ben deletes a function in one place, and adds the same lines in another. `pair_lines` says which added line is which
removed line, so that each line can keep its owner.

A block is at least three equal lines in a row, since two files can have shorter idioms in common by chance. Only lines
with words count, and layout is ignored. Imports do not count, as files often share those by chance too. The first line
of a function or class counts twice, since it contains a name.

Lines are compared by their "fingerprint": their text without what a formatter changes. This module does no I/O.
"""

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
# The rest of the line is checked too, to tell an import from a sentence that begins with "from" or "use".
_IMPORT = re.compile(
    rb"\s*((lazy\s+)?(from\s+\S+\s+)?import\b|#include\b|(use|using)\s.*[;{]\s*$|use\s+[A-Z]\S*\s*$)|.*\brequire\("
)
# A definition that moves to another module often gains one of these keywords.
_VISIBILITY = re.compile(rb"^\s*(?:export|pub) +")
# Limits for very repetitive text: how many positions are tried for one block, and how many rounds of matching run.
_MAX_PLACES = 20
_MAX_ROUNDS = 10

Runs = Sequence[Sequence[bytes]]
"""Several runs of consecutive lines, such as the removed lines of each hunk. A block lies within one run."""


class RunPosition(NamedTuple):
    """The position of a line in `Runs`: the index of its run, and its index within that run."""

    run: int
    row: int


class _Block(NamedTuple):
    """A block that both sides have. The starts are indexes into `_Side.keys`, and the length is a number of keys."""

    removed_start: int
    added_start: int
    length: int


def changed_rows(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[range, range]]:
    """Yield the rows in ``old`` and the rows in ``new`` of each hunk that changes more than layout.

    >>> list(changed_rows([b"x=1", b"save()"], [b"x = 1", b"check()", b"save()"]))
    [(range(1, 1), range(1, 2))]
    """
    old_code = [fingerprint(text) + b"\n" for text in old]
    new_code = [fingerprint(text) + b"\n" for text in new]
    shift = 0
    for start, end, added in line_matching.hunks(old_code, new_code):
        yield range(start, end), range(start + shift, start + shift + len(added))
        shift += len(added) - (end - start)


def code_of(text: bytes) -> bytes:
    """Return the part of a line that survives a move: its fingerprint, without a leading ``export`` or ``pub``."""
    return fingerprint(_VISIBILITY.sub(b"", text))


def is_import(text: bytes) -> bool:
    return bool(_IMPORT.match(text))


def has_block(texts: Sequence[bytes], min_lines: int = MIN_LINES) -> bool:
    return sum(map(_weight, texts)) >= min_lines


def pair_lines(removed: Runs, added: Runs, min_lines: int = MIN_LINES) -> dict[RunPosition, RunPosition]:
    """Map the position of each removed line in a common block to the position at which it was added.

    No added line is used twice.

    >>> block = [b"a = 1", b"b = 2", b"c = 3"]
    >>> pairs = pair_lines([block], [[b"other()", *block]])
    >>> [(source.row, target.row) for source, target in pairs.items()]
    [(0, 1), (1, 2), (2, 3)]
    >>> pair_lines([block[:2]], [block])
    {}
    """
    old, new = _Side(removed), _Side(added)
    pairs = {}
    for _ in range(_MAX_ROUNDS):
        blocks = sorted(_blocks(old, new, min_lines), key=lambda block: -block.length)
        if not blocks:
            break
        for removed_start, added_start, length in blocks:
            # Skip the block if a longer one has taken some of its removed lines. The next round may find another match.
            if None in old.keys[removed_start : removed_start + length]:
                continue
            # The block was found by the lines that count. Diff it to pair its blank lines, brackets and imports too.
            sources, targets = old.take(removed_start, length), new.take(added_start, length)
            source_code = [old.unpaired[position] for position in sources]
            target_code = [new.unpaired[position] for position in targets]
            for at_source, at_target in line_matching.equal_pairs(source_code, target_code):
                source, target = sources[at_source], targets[at_target]
                pairs[source] = target
                del old.unpaired[source], new.unpaired[target]
    return pairs


class _Side:
    """Either the removed or the added lines, while they are being paired.

    Attributes:
        keys: the result of `code_of` for each line that counts towards a block. The first line of a definition has
            two keys. None marks the end of a run, or a line that is already part of a block.
        unpaired: the fingerprints of all lines that have no partner yet.

    In these two runs, the blank line and the import get no key:

    >>> _Side([[b"def f():", b"", b"  run()"], [b"import os"]]).keys
    [b'deff():', b'deff():', b'run()', None, None]
    """

    def __init__(self, runs: Runs) -> None:
        self.keys: list[bytes | None] = []
        self.unpaired: dict[RunPosition, bytes] = {}
        self._positions: list[RunPosition] = []  # for each key, the position of its line
        for run, texts in enumerate(runs):
            for row, text in enumerate(texts):
                self.unpaired[RunPosition(run, row)] = fingerprint(text)
                for _ in range(_weight(text)):
                    self.keys.append(code_of(text))
                    self._positions.append(RunPosition(run, row))
            self.keys.append(None)
            self._positions.append(RunPosition(run, len(texts)))

    def opening(self, start: int, length: int) -> tuple[bytes | None, ...]:
        """Return the ``length`` keys with which a block at ``start`` would begin."""
        return tuple(self.keys[start : start + length])

    def take(self, start: int, length: int) -> list[RunPosition]:
        """Mark a block as used, and return its lines, with the blank lines, brackets and imports in and around it."""
        self.keys[start : start + length] = [None] * length
        # Take all lines between the key before the block and the key after it. There is always a key after it, since
        # each run ends with None.
        run, end_row = self._positions[start + length]
        first_row = 0
        if start and self._positions[start - 1].run == run:
            first_row = self._positions[start - 1].row + 1
        positions = (RunPosition(run, row) for row in range(first_row, end_row))
        return [position for position in positions if position in self.unpaired]


def _blocks(old: _Side, new: _Side, min_lines: int) -> Iterator[_Block]:
    """Go through ``new``, and yield the longest block at each position. Two blocks may overlap in ``old``."""
    # Index `old` by each stretch of `min_lines` keys, to look up where a block of `new` could begin in it.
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
    """Return how many lines ``text`` counts as in a block.

    >>> [_weight(text) for text in (b"def total():", b"return price", b"import os", b"}")]
    [2, 1, 0, 0]
    """
    if not is_significant(text) or is_import(text):
        return 0
    return 2 if defined_name(text) else 1

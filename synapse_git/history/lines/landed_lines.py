"""Recognise a write that takes a landing's lines out of a file again. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import NamedTuple
from zlib import crc32

from synapse_git.history.lines import line_matching


class LandedLines(NamedTuple):
    """The checksums of the lines that a landing has added to a file, and of those that it has removed."""

    added: list[int]
    removed: list[int]

    def are_reverted(self, old: bytes, new: bytes) -> bool:
        """Does the change from ``old`` to ``new`` take most of the landing back? Editing a landed line does not."""
        added, removed = Counter(self.added), Counter(self.removed)
        taken, revived = Counter[int](), Counter[int]()
        for gone, arrived in _changes(old, new):
            revived.update(map(crc32, arrived))
            landed = [line for line in gone if crc32(line) in added]
            typed = [line for line in arrived if crc32(line) not in removed]
            edited = {index for index, _ in line_matching.similar_pairs(landed, typed)}
            taken.update(crc32(line) for index, line in enumerate(landed) if index not in edited)
        reverted = (taken & added).total() + (revived & removed).total()
        return 2 * reverted > added.total() + removed.total()


def between(before: bytes, after: bytes) -> LandedLines:
    """Find what a landing has changed in a file."""
    landed = LandedLines([], [])
    # In the direction of a stale write, so that both diffs take the same lines for the moved ones.
    for gone, arrived in _changes(after, before):
        landed.added.extend(map(crc32, gone))
        landed.removed.extend(map(crc32, arrived))
    return landed


def _changes(old: bytes, new: bytes) -> Iterator[tuple[list[bytes], list[bytes]]]:
    """Yield the lines that go and the lines that come, for each hunk."""
    old_lines = _lines(old)
    for hunk in line_matching.hunks(old_lines, _lines(new)):
        yield old_lines[hunk.start : hunk.end], list(hunk.new)


def _lines(content: bytes) -> list[bytes]:
    """Blank lines, line ends and a BOM make no difference."""
    lines = content.removeprefix(b"\xef\xbb\xbf").splitlines()
    return [line + b"\n" for line in lines if line.strip()]

"""Recognise a write that reverts what a landing has changed in a file.

A "landing" brings commits into a checkout, and so updates its files. A program that still has a file's earlier content
may then write that stale content back. Say a landing adds `limit = 30`, and an editor then saves its old buffer, which
lacks that line. `between` notes what the landing has changed, and `LandedLines.are_reverted` judges the later write.
This module does no I/O.
"""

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
        r"""Return true if the change from ``old`` to ``new`` reverts more than half of the landing's lines.

        Editing a line that the landing added does not count as reverting it.

        >>> landed = between(b"start()\n", b"start()\nlimit = 30\n")
        >>> landed.are_reverted(b"start()\nlimit = 30\n", b"start()\n")
        True
        >>> landed.are_reverted(b"start()\nlimit = 30\n", b"start()\nlimit = 25\n")
        False
        """
        added, removed = Counter(self.added), Counter(self.removed)
        deleted, restored = Counter[int](), Counter[int]()
        for gone, arrived in _changes(old, new):
            restored.update(map(crc32, arrived))
            landed = [line for line in gone if crc32(line) in added]
            newly_written = [line for line in arrived if crc32(line) not in removed]
            edited = {index for index, _ in line_matching.similar_pairs(landed, newly_written)}
            deleted.update(crc32(line) for index, line in enumerate(landed) if index not in edited)
        reverted = (deleted & added).total() + (restored & removed).total()
        return 2 * reverted > added.total() + removed.total()


def between(before: bytes, after: bytes) -> LandedLines:
    """Find what a landing has changed in a file."""
    landed = LandedLines([], [])
    # Diff backwards, in the direction of a stale write. If lines have moved, this diff and the one in `are_reverted`
    # then agree on which lines those are.
    for gone, arrived in _changes(after, before):
        landed.added.extend(map(crc32, gone))
        landed.removed.extend(map(crc32, arrived))
    return landed


def _changes(old: bytes, new: bytes) -> Iterator[tuple[list[bytes], list[bytes]]]:
    """Yield the removed lines and the added lines of each hunk."""
    old_lines = _lines(old)
    for hunk in line_matching.hunks(old_lines, _lines(new)):
        yield old_lines[hunk.start : hunk.end], list(hunk.new)


def _lines(content: bytes) -> list[bytes]:
    """Split ``content`` into lines for comparison, ignoring blank lines, the kind of line ending and a BOM."""
    lines = content.removeprefix(b"\xef\xbb\xbf").splitlines()
    return [line + b"\n" for line in lines if line.strip()]

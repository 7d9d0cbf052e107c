"""Tell apart the places in a file that have the same lines, without using line numbers. Start at `OldFile.place`.

Two functions, ``load`` and ``save``, both have the line ``retries = 3`` between ``try:`` and ``finally:``. A change of
that line gives the same hunk in either. So the nearest lines above that differ name the place: here ``def load():``.
Counting the equal places would not do. A new function goes between two blank lines, and any other new function above it
would change that count. This module does no I/O.
"""

import hashlib
from collections import defaultdict

# Places that also have this many equal lines above them are counted instead. This bounds the time for repetitive files.
_MAX_LINES_ABOVE = 32


class OldFile:
    """A text file before a change."""

    def __init__(self, content: bytes) -> None:
        self._lines = content.split(b"\n")
        self._indexes_by_line = defaultdict[bytes, list[int]](list)
        for index, line in enumerate(self._lines):
            self._indexes_by_line[line].append(index)

    def place(self, start: int, count: int) -> bytes:
        """Name the place of ``count`` lines from the index ``start``. Return b'' if the file has them only once."""
        others = self._equal_places(start, count)
        if not others:
            return b""
        above = 0
        while others and above < min(start, _MAX_LINES_ABOVE):
            above += 1
            line = self._lines[start - above]
            others = [other for other in others if other >= above and self._lines[other - above] == line]
        earlier_count = sum(other < start for other in others)
        lines_above = b"\n".join(self._lines[start - above : start])
        return hashlib.sha256(b"%d\n%s" % (earlier_count, lines_above)).hexdigest()[:32].encode()

    def _equal_places(self, start: int, count: int) -> list[int]:
        """Return the other indexes at which the same lines begin."""
        wanted = self._lines[start : start + count]
        rarest = min(wanted, key=lambda line: len(self._indexes_by_line[line]))
        offset = wanted.index(rarest)
        candidates = [index - offset for index in self._indexes_by_line[rarest] if index >= offset]
        return [other for other in candidates if other != start and self._lines[other : other + count] == wanted]

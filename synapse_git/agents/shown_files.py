"""What one holder had changed in a file when the person was asked about it. Pure.

An approval covers no more than that. It is kept as counted tokens rather than lines, because the approved call may run
a formatter before it commits.
"""

from __future__ import annotations

import re
import zlib
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

# Words and operators. Formatters add and remove the other punctuation.
_TOKEN = re.compile(rb"[\w\x80-\xff]+|[^\s\w\"'`,;()\\]")


class ShownFile(NamedTuple):
    """``version`` identifies the whole content.

    ``tokens``: a checksum of each token in the holder's changed lines, with its count. None if the file has no lines,
    or they were not read.
    """

    path: str
    version: str
    tokens: tuple[tuple[int, int], ...] | None = None

    def includes(self, later: ShownFile) -> bool:
        """Has the holder nothing in ``later`` that it did not have here?"""
        if self.tokens is None or later.tokens is None:
            return self.version == later.version
        return Counter(dict(later.tokens)) <= Counter(dict(self.tokens))


def count_tokens(added: Iterable[bytes], removed: Iterable[bytes]) -> tuple[tuple[int, int], ...]:
    """Make `ShownFile.tokens` from the lines that the holder has added and removed."""
    counts = Counter[int]()
    for sign, lines in ((b"+", added), (b"-", removed)):
        for token, count in Counter(_TOKEN.findall(b"\n".join(lines))).items():
            counts[zlib.crc32(sign + token)] += count
    return tuple(sorted(counts.items()))


def decode(stored: Iterable[tuple[str, str, list[list[int]] | None]]) -> tuple[ShownFile, ...]:
    """Read what JSON has made of shown files. Raises: TypeError or ValueError, for a damaged record."""
    files = []
    for path, version, pairs in stored:
        tokens = None if pairs is None else tuple((checksum, count) for checksum, count in pairs)
        files.append(ShownFile(path, version, tokens))
    return tuple(files)

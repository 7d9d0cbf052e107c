"""Record which changes somebody (the "holder") had in a file when the user was asked for an approval.

The approval covers only those changes. They are recorded as counts of tokens rather than as lines, because the approved
tool call may run a formatter before it commits. This module does no I/O.
"""

import re
import zlib
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

# Matches words and operators. Other punctuation is ignored, since formatters add and remove it.
_TOKEN = re.compile(rb"[\w\x80-\xff]+|[^\s\w\"'`,;()\\]")


class ShownFile(NamedTuple):
    """The holder's changes in one file, at the time of a question.

    Attributes:
        version: identifies the file's whole content.
        tokens: the checksum and count of each token in the holder's changed lines. None if the file has no lines, or
            they were not read.
    """

    path: str
    version: str
    tokens: tuple[tuple[int, int], ...] | None = None

    def includes(self, later: ShownFile) -> bool:
        """Return true if all of the holder's changes in ``later`` were already present in this version."""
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
    """Convert shown files back from their JSON form. Raises: TypeError or ValueError, for a damaged record."""
    files = []
    for path, version, pairs in stored:
        tokens = None if pairs is None else tuple((checksum, count) for checksum, count in pairs)
        files.append(ShownFile(path, version, tokens))
    return tuple(files)

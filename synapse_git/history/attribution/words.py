"""A text as the hashes of its words, so that a script can be compared with the lines that it writes. Pure.

Case, punctuation, escapes and layout are dropped, since they differ between the two. A command may hold secrets, so its
text is never stored. The hashes are stored, so they must stay the same from one release to the next.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterable
from zlib import crc32

WORD_BYTES = 4
_CODE_POINT = re.compile(rb"(?<!\\)\\++u([0-9A-Fa-f]{4})")
_ESCAPE = re.compile(rb"(?<!\\)\\++[0-9A-Za-z]")
# A name counts by its parts, since a script may replace only one of them.
_WORD = re.compile(rb"[A-Z]?[a-z\x80-\xff]+|[A-Z]+(?![a-z])|[0-9]+")
# Punctuation and operators, without the commas, semicolons and quotes that formatters change.
_MARK = re.compile(rb"[!#$%&()*+\-./:<=>?@\[\]^_{|}~]")


def split(text: bytes) -> list[bytes]:
    """The words of ``text``, in lower case."""
    if b"\\" in text:
        decoded = _CODE_POINT.sub(lambda escape: chr(int(escape[1], 16)).encode(errors="replace"), text)
        text = _ESCAPE.sub(b" ", decoded)
    return list(map(bytes.lower, _WORD.findall(text)))


def hashed(words: Iterable[bytes]) -> bytes:
    """`WORD_BYTES` for each word, in order. A run of words is in a text if its hashes are in the text's hashes."""
    hashes = [*map(crc32, words)]
    return struct.pack(f"<{len(hashes)}I", *hashes)


def hashed_with_marks(text: bytes) -> bytes:
    """The hashes of the words of ``text``, and after them those of its operators and brackets."""
    return hashed([*split(text), *_MARK.findall(text)])


def each_hash(hashes: bytes) -> list[bytes]:
    """Split the result of `hashed` into the hashes of its words."""
    return [hashes[at : at + WORD_BYTES] for at in range(0, len(hashes), WORD_BYTES)]

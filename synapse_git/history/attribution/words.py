"""Reduce a text to the hashes of its words, so that a script can be compared with the lines that it writes.

Case, punctuation, escapes and layout are dropped, since they differ between a script and its output. A command may
contain secrets, so only the hashes are stored, never its text. Stored hashes must stay valid, so the hashing must not
change from one release to the next. This module does no I/O.
"""

import re
import struct
from collections.abc import Iterable
from zlib import crc32

WORD_BYTES = 4
_CODE_POINT = re.compile(rb"(?<!\\)\\++u([0-9A-Fa-f]{4})")
_ESCAPE = re.compile(rb"(?<!\\)\\++[0-9A-Za-z]")
# A name such as `maxRetries` is split into its parts, since a script may replace only one of them.
_WORD = re.compile(rb"[A-Z]?[a-z\x80-\xff]+|[A-Z]+(?![a-z])|[0-9]+")
# Punctuation and operators, without the commas, semicolons and quotes that formatters change.
_MARK = re.compile(rb"[!#$%&()*+\-./:<=>?@\[\]^_{|}~]")


def split(text: bytes) -> list[bytes]:
    r"""Return the words of ``text``, in lower case. Escape sequences do not become part of a word.

    >>> split(rb"maxRetries = 3\nHTTP_PORT")
    [b'max', b'retries', b'3', b'http', b'port']
    """
    if b"\\" in text:
        decoded = _CODE_POINT.sub(lambda escape: chr(int(escape[1], 16)).encode(errors="replace"), text)
        text = _ESCAPE.sub(b" ", decoded)
    return list(map(bytes.lower, _WORD.findall(text)))


def hashed(words: Iterable[bytes]) -> bytes:
    """Concatenate the hashes of ``words``, `WORD_BYTES` bytes for each.

    A substring search then tells whether a text contains a sequence of words:

    >>> hashed([b"return", b"x"]) in hashed(split(b"if x: return(x)"))
    True
    """
    hashes = [*map(crc32, words)]
    return struct.pack(f"<{len(hashes)}I", *hashes)


def hashed_with_marks(text: bytes) -> bytes:
    """Return the hashes of the words of ``text``, followed by the hashes of its operators and brackets."""
    return hashed([*split(text), *_MARK.findall(text)])


def each_hash(hashes: bytes) -> list[bytes]:
    """Split the result of `hashed` into the hashes of its words."""
    return [hashes[at : at + WORD_BYTES] for at in range(0, len(hashes), WORD_BYTES)]

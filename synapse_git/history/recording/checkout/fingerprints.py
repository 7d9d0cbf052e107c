"""Compute fingerprints: a few bytes that identify a large file or a nested repository.

The edit history never copies a nested repository, and usually does not copy a large file. The fingerprint lets it
notice that one of them was moved or replaced.
"""

import os
import zlib
from collections.abc import Iterator
from contextlib import suppress
from typing import BinaryIO

_BLOCKS = 16
_BLOCK_BYTES = 256
_HASH_BYTES = 4
# A file counts as replaced if at most this many of its sampled blocks are unchanged. The number is not zero, because a
# header or padding may be equal by chance.
_MAX_BLOCKS_LEFT = 3
# `git init` and `git clone` copy these from a template, and Git never writes them again.
_TEMPLATE_FILES = ("description", "info/exclude")
_UNKNOWN_REPOSITORY = b"?"


def of_file(file: BinaryIO, size: int) -> bytes:
    """Return the checksums of a few blocks that are spread evenly over the file. Raises: OSError."""
    return b"".join(_checksums(file, size, shift=0))


def is_replaced(fingerprint: bytes, size: int, file: BinaryIO, new_size: int) -> bool:
    """Return true if ``file`` has almost none of the content that had this ``fingerprint`` and ``size``.

    An insertion shifts the blocks after it. So each block is looked for twice: at its old distance from the start of
    the file, and at its old distance from the end.

    >>> from io import BytesIO
    >>> old = b"".join(b"line %d " % number for number in range(1000))
    >>> fingerprint = of_file(BytesIO(old), len(old))
    >>> is_replaced(fingerprint, len(old), BytesIO(b"header" + old), len(old) + 6)
    False
    >>> is_replaced(fingerprint, len(old), BytesIO(old.upper()), len(old))
    True

    Raises: OSError.
    """
    earlier = (fingerprint[at : at + _HASH_BYTES] for at in range(0, len(fingerprint), _HASH_BYTES))
    blocks = zip(earlier, _checksums(file, size, shift=0), _checksums(file, size, new_size - size), strict=True)
    return sum(old in new for old, *new in blocks) <= _MAX_BLOCKS_LEFT


def of_repository(root: str) -> bytes:
    """Return the repository's creation time as its fingerprint. Moving the repository does not change that time.

    Return b'' for a linked worktree or a submodule, whose commits are stored elsewhere.
    """
    if not os.path.isdir(f"{root}/.git") or os.path.islink(f"{root}/.git"):
        return b""
    times = []
    for name in _TEMPLATE_FILES:
        with suppress(OSError):
            times.append(os.stat(f"{root}/.git/{name}").st_mtime_ns)
    return b"%d" % min(times) if times else _UNKNOWN_REPOSITORY


def is_another_repository(old: bytes, new: bytes) -> bool:
    """Return true if both fingerprints are known, and they differ."""
    return old != new and not {old, new} & {b"", _UNKNOWN_REPOSITORY}


def _checksums(file: BinaryIO, size: int, shift: int) -> Iterator[bytes]:
    length = min(size, _BLOCK_BYTES)
    for number in range(_BLOCKS):
        file.seek(max(0, (size - length) * number // (_BLOCKS - 1) + shift))
        yield zlib.crc32(file.read(length)).to_bytes(_HASH_BYTES)

"""A few bytes by which the history recognises what it does not copy: a large file, or a nested repository."""

from __future__ import annotations

import os
import zlib
from collections.abc import Iterator
from contextlib import suppress
from typing import BinaryIO

_BLOCKS = 16
_BLOCK_BYTES = 256
_HASH_BYTES = 4
# A file has been replaced if no more than this many of its blocks are left. A header or padding may stay by chance.
_MAX_BLOCKS_LEFT = 3
# `git init` and `git clone` copy these from a template, and Git never writes them again.
_TEMPLATE_FILES = ("description", "info/exclude")
_UNKNOWN_REPOSITORY = b"?"


def of_file(file: BinaryIO, size: int) -> bytes:
    """Checksums of some blocks, evenly spread. Raises: OSError."""
    return b"".join(_checksums(file, size, shift=0))


def is_replaced(fingerprint: bytes, size: int, file: BinaryIO, new_size: int) -> bool:
    """Is next to nothing left in ``file`` of the content that had this fingerprint and size? Raises: OSError.

    Each block is looked for at its old distance from the start and from the end, so an insertion hides none.
    """
    earlier = (fingerprint[at : at + _HASH_BYTES] for at in range(0, len(fingerprint), _HASH_BYTES))
    blocks = zip(earlier, _checksums(file, size, shift=0), _checksums(file, size, new_size - size), strict=True)
    return sum(old in new for old, *new in blocks) <= _MAX_BLOCKS_LEFT


def of_repository(root: str) -> bytes:
    """When it was made, which a move keeps. Empty for a linked worktree or a submodule, whose commits lie elsewhere."""
    if not os.path.isdir(f"{root}/.git") or os.path.islink(f"{root}/.git"):
        return b""
    times = []
    for name in _TEMPLATE_FILES:
        with suppress(OSError):
            times.append(os.stat(f"{root}/.git/{name}").st_mtime_ns)
    return b"%d" % min(times) if times else _UNKNOWN_REPOSITORY


def is_another_repository(old: bytes, new: bytes) -> bool:
    return old != new and not {old, new} & {b"", _UNKNOWN_REPOSITORY}


def _checksums(file: BinaryIO, size: int, shift: int) -> Iterator[bytes]:
    length = min(size, _BLOCK_BYTES)
    for number in range(_BLOCKS):
        file.seek(max(0, (size - length) * number // (_BLOCKS - 1) + shift))
        yield zlib.crc32(file.read(length)).to_bytes(_HASH_BYTES)

"""Write Git objects as one pack file with its index, both in version 2. See gitformat-pack(5).

A hundred loose objects would need as many files and directories. Creating those takes longer than Git needs to diff the
objects.
"""

import os
import struct
import zlib
from itertools import accumulate
from typing import Literal

from synapse_git.base import digests

Kind = Literal["tree", "blob"]

_TYPES = {"tree": 2, "blob": 3}
_LARGE_OFFSET = 1 << 31
# The smallest window that zlib allows. We store the data uncompressed, and setting up a larger window would take longer
# than copying the data.
_WINDOW_BITS = 9


class Pack:
    """Objects collected in memory for one pack. ``algorithm`` is the repository's hash, ``sha1`` or ``sha256``."""

    def __init__(self, algorithm: str) -> None:
        self._algorithm = algorithm
        self._entries: dict[bytes, bytes] = {}

    def add(self, kind: Kind, content: bytes) -> str:
        """Add an object, and return its id."""
        object_id = self._digest(b"%s %d\0%s" % (kind.encode(), len(content), content))
        if object_id not in self._entries:
            self._entries[object_id] = _entry_header(kind, len(content)) + zlib.compress(content, 0, _WINDOW_BITS)
        return object_id.hex()

    def write(self, objects: str) -> None:
        """Write the pack and its index into ``objects``, which must be a new object directory. Raises: OSError."""
        ids = sorted(self._entries)
        entries = [self._entries[object_id] for object_id in ids]
        header = struct.pack(">4sII", b"PACK", 2, len(ids))
        pack = b"".join([header, *entries])
        checksum = self._digest(pack)
        offsets = [*accumulate(map(len, entries), initial=len(header))][:-1]
        index = _index(ids, [*map(zlib.crc32, entries)], offsets) + checksum
        os.mkdir(f"{objects}/pack")
        for suffix, parts in (("pack", (pack, checksum)), ("idx", (index, self._digest(index)))):
            with open(f"{objects}/pack/pack-{checksum.hex()}.{suffix}", "wb") as file:
                file.writelines(parts)

    def _digest(self, content: bytes) -> bytes:
        return digests.of(self._algorithm, content)


def _entry_header(kind: Kind, size: int) -> bytes:
    """Encode an object's type and size.

    The first byte has the type and the lowest 4 bits of the size. Each further byte has 7 more bits. A set top bit
    means that another byte follows.
    """
    header = bytearray([_TYPES[kind] << 4 | size & 0xF])
    size >>= 4
    while size:
        header[-1] |= 0x80
        header.append(size & 0x7F)
        size >>= 7
    return bytes(header)


def _index(ids: list[bytes], crcs: list[int], offsets: list[int]) -> bytes:
    """Return the pack index without its two trailing checksums. ``ids`` and ``offsets`` must both be ascending."""
    by_first_byte = [0] * 256
    for object_id in ids:
        by_first_byte[object_id[0]] += 1
    small = [offset for offset in offsets if offset < _LARGE_OFFSET]
    large = offsets[len(small) :]
    references = range(_LARGE_OFFSET, _LARGE_OFFSET + len(large))
    header = struct.pack(">4sI256I", b"\xfftOc", 2, *accumulate(by_first_byte))
    tables = struct.pack(f">{2 * len(ids)}I{len(large)}Q", *crcs, *small, *references, *large)
    return b"".join([header, *ids, tables])

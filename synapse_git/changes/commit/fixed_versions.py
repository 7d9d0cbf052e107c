"""Tell the guard whose work is in the versions that a hook has fixed in the private copy.

The guard takes a staged line that the history does not know for anybody's. But the copy had only the committed writers'
lines. The note lies beside the private index for as long as Git runs.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import msgspec

from synapse_git.base import files
from synapse_git.base.constants import PRIVATE_INDEX

_SUFFIX = "-fixed-1"
_MAX_BYTES = 1 << 26


class FixedVersion(msgspec.Struct, frozen=True):
    """``blob``: the id of the staged version. ``writers``: as `names_of` gives them."""

    path: bytes
    blob: str
    writers: list[str]


@contextmanager
def noted(index_file: str, versions: Sequence[FixedVersion]) -> Iterator[None]:
    """Keep the note during the block. Raises: OSError."""
    try:
        if versions:
            files.write(index_file + _SUFFIX, msgspec.msgpack.encode(versions), 0o600)
        yield
    finally:
        files.remove(index_file + _SUFFIX)


def read(index_file: str) -> list[FixedVersion]:
    """Read the note for an index. Without one, the guard judges each version by its lines."""
    if not os.path.basename(index_file).startswith(PRIVATE_INDEX):
        return []
    try:
        return msgspec.msgpack.decode(files.read(index_file + _SUFFIX, _MAX_BYTES), type=list[FixedVersion])
    except (OSError, msgspec.DecodeError):
        return []

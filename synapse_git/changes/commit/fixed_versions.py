"""Record whose changes are in the file versions that a pre-commit hook has fixed, such as by formatting them.

The guard, which checks Git commands for harm to others' changes, assumes that a staged line unknown to the edit history
could be anybody's. A line that a hook has fixed is unknown. But the hook ran in a private copy of the checkout, which
had only the lines of the writers being committed. A note tells the guard so. The note is a file beside the commit's
private index, and exists while Git runs.
"""

import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import msgspec

from synapse_git.base import files
from synapse_git.base.constants import PRIVATE_INDEX

_SUFFIX = "-fixed-1"
_MAX_BYTES = 1 << 26


class FixedVersion(msgspec.Struct, frozen=True):
    """A staged version of a file that a hook has fixed.

    Attributes:
        blob: the object id of the staged version.
        writers: whose changes it contains, as `checkout_work.names_of` names them.
    """

    path: bytes
    blob: str
    writers: list[str]


@contextmanager
def noted(index_file: str, versions: Sequence[FixedVersion]) -> Iterator[None]:
    """Write the note for ``index_file``, and remove it when the ``with`` block ends. Raises: OSError."""
    try:
        if versions:
            files.write(index_file + _SUFFIX, msgspec.msgpack.encode(versions), 0o600)
        yield
    finally:
        files.remove(index_file + _SUFFIX)


def read(index_file: str) -> list[FixedVersion]:
    """Return the versions in the note for ``index_file``. Without a note, the guard judges versions by their lines."""
    if not os.path.basename(index_file).startswith(PRIVATE_INDEX):
        return []
    try:
        return msgspec.msgpack.decode(files.read(index_file + _SUFFIX, _MAX_BYTES), type=list[FixedVersion])
    except OSError, msgspec.DecodeError:
        return []

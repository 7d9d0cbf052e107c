"""Decide whether a write to a text file in Git LFS is an ordinary edit, or discards uncommitted changes.

Git stores only a pointer to such a file. So the edit history has no owners for its lines, and treats the file as one
piece. These functions compare the real lines of three versions: the committed one, the last recorded one, and the
current one.
"""

from collections import Counter

from synapse_git.base import content_kinds
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.recording.checkout.reading import CheckoutReader, Reading
from synapse_git.history.storage.blobs import Blobs
from synapse_git.repo import lfs


def undoes_nothing(one: Reading, blobs: Blobs, reader: CheckoutReader) -> bool:
    """Return true if this is a text file in LFS that still has all the changes of its recorded version."""
    versions = _versions(one, blobs, reader)
    if versions is None:
        return False
    committed, recorded, current = versions
    lost_additions = (recorded - committed) - (current - committed)
    lost_removals = (committed - recorded) - (committed - current)
    return not lost_additions and not lost_removals


def keeps_some(reading: Reading, blobs: Blobs, reader: CheckoutReader) -> bool:
    """Return true if this is a text file in LFS that still has any change of its recorded version."""
    versions = _versions(reading, blobs, reader)
    if versions is None:
        return False
    committed, recorded, current = versions
    kept = ((recorded - committed) & (current - committed)) + ((committed - recorded) & (committed - current))
    return any(map(is_significant, kept))


def removes_added_lines(one: Reading, blobs: Blobs, reader: CheckoutReader) -> bool:
    """Return true if this is a text file in LFS that has lost uncommitted lines.

    If the committed version is not available locally, every removed line counts as possibly uncommitted.
    """
    recorded = _recorded(one, blobs)
    if recorded is None:
        return False
    return bool(_lines(recorded) - _lines(one.raw or b"") - _lines(_committed(one, reader) or b""))


def _versions(reading: Reading, blobs: Blobs, reader: CheckoutReader) -> list[Counter[bytes]] | None:
    """Return the lines of the committed, the recorded and the current version, or None if one is unavailable."""
    recorded = _recorded(reading, blobs)
    committed = _committed(reading, reader) if recorded is not None else None
    if recorded is None or committed is None:
        return None
    return [_lines(committed), _lines(recorded), _lines(reading.raw or b"")]


def _lines(content: bytes) -> Counter[bytes]:
    return Counter(content.splitlines())


def _recorded(reading: Reading, blobs: Blobs) -> bytes | None:
    """Return the last recorded content, or None unless this is a text file in LFS of which the history has a copy."""
    # ``raw`` is the content on disk. ``stored`` is what Git would store, which is a pointer for a file in LFS.
    if reading.old is None or not content_kinds.is_text(reading.raw) or not lfs.is_pointer(reading.stored or b""):
        return None
    # A version that was rebuilt from Git's objects has only the pointer, and no lines to compare.
    if reading.raw == reading.stored:
        return None
    # If the record (``old``) is ``pending``, the content was not copied at that time.
    return blobs.get(reading.old.copy.blob) if reading.old.copy.blob and not reading.old.pending else None


def _committed(reading: Reading, reader: CheckoutReader) -> bytes | None:
    """Return HEAD's real content behind the LFS pointer: b'' for a new file, and None if it is unavailable."""
    if reading.base is None:
        return b""
    stored = reader.base_content(reading)
    if stored is None or not lfs.is_pointer(stored):
        return stored
    return lfs.content(reader.common_dir, stored, HISTORY_MAX_FILE_BYTES)

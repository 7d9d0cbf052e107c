"""Tell an edit of a text file in Git LFS from a write that undoes uncommitted changes.

Git stores only a pointer to such a file, so the history has no owners for its lines, and takes it as one piece.
"""

from __future__ import annotations

from collections import Counter

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.recording.checkout.reading import CheckoutReader, Reading
from synapse_git.history.storage.blobs import Blobs
from synapse_git.repo import lfs


def undoes_nothing(one: Reading, blobs: Blobs, reader: CheckoutReader) -> bool:
    """Does the file still have all that its recorded version had changed? False unless it is a text file in LFS."""
    versions = _versions(one, blobs, reader)
    if versions is None:
        return False
    base, old, new = versions
    return not (old - base) - (new - base) and not (base - old) - (base - new)


def keeps_some(reading: Reading, blobs: Blobs, reader: CheckoutReader) -> bool:
    """Does a text file in LFS still have any of the changes of its recorded version?"""
    versions = _versions(reading, blobs, reader)
    if versions is None:
        return False
    base, old, new = versions
    kept = ((old - base) & (new - base)) + ((base - old) & (base - new))
    return any(map(is_significant, kept))


def removes_added_lines(one: Reading, blobs: Blobs, reader: CheckoutReader) -> bool:
    """Has a text file in LFS lost uncommitted lines? If its committed version is not at hand, any line may be one."""
    recorded = _recorded(one, blobs)
    if recorded is None:
        return False
    return bool(_lines(recorded) - _lines(one.raw or b"") - _lines(_committed(one, reader) or b""))


def _versions(reading: Reading, blobs: Blobs, reader: CheckoutReader) -> list[Counter[bytes]] | None:
    """The lines of the committed, the recorded and the present version."""
    recorded = _recorded(reading, blobs)
    committed = _committed(reading, reader) if recorded is not None else None
    if recorded is None or committed is None:
        return None
    return [_lines(committed), _lines(recorded), _lines(reading.raw or b"")]


def _lines(content: bytes) -> Counter[bytes]:
    return Counter(content.splitlines())


def _recorded(one: Reading, blobs: Blobs) -> bytes | None:
    """None unless it is a text file in LFS with a copy."""
    if one.old is None or one.raw is None or b"\0" in one.raw or not lfs.is_pointer(one.stored or b""):
        return None
    return blobs.get(one.old.copy.blob) if one.old.copy.blob and not one.old.pending else None


def _committed(one: Reading, reader: CheckoutReader) -> bytes | None:
    if one.base is None:
        return b""
    stored = reader.base_content(one)
    if stored is None or not lfs.is_pointer(stored):
        return stored
    return lfs.content(reader.common_dir, stored, HISTORY_MAX_FILE_BYTES)

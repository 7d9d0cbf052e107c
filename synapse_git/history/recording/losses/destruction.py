"""Distinguish a change that destroys uncommitted work, such as a deletion or a reset, from an ordinary edit."""

from __future__ import annotations

from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import content_of


def is_destructive(reading: Reading, blobs: Blobs) -> bool:
    """Return true if the file was deleted, reset to HEAD or mostly replaced, or has only lost uncommitted lines."""
    # The file is missing.
    if not reading.mode:
        return True
    # The history has no record of the file, so it had no uncommitted changes to destroy.
    if reading.old is None:
        return False
    if reading.clean:
        return True
    old = recorded_content(reading.old, blobs).texts
    new = content_of(reading.stored, reading.mode).texts
    if old is None or new is None:
        # The lines cannot be compared, as in a binary file. It counts as replaced if it has lost over half of its size.
        return 2 * reading.size < reading.old.copy.size
    gone = set(old) - set(new)
    if 2 * len(gone) > len(set(old)):
        return True
    # The write has added no line, and at least one of the lines that it removed was uncommitted.
    lines = reading.old.ownership.with_text(old).lines or ()
    return set(new) <= set(old) and any(line.added_by and line.text in gone for line in lines)

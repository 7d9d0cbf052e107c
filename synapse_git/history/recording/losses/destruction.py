"""Tell a change that destroys work, as a removal or a reset does, from an ordinary edit."""

from __future__ import annotations

from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import content_of


def is_destructive(reading: Reading, blobs: Blobs) -> bool:
    """Is the file gone, reset or replaced, or were uncommitted lines removed and none added?"""
    if not reading.mode:
        return True
    if reading.old is None:
        return False
    if reading.clean:
        return True
    old = recorded_content(reading.old, blobs).texts
    new = content_of(reading.stored, reading.mode).texts
    if old is None or new is None:
        return 2 * reading.size < reading.old.copy.size
    gone = set(old) - set(new)
    if 2 * len(gone) > len(set(old)):
        return True
    lines = reading.old.ownership.with_text(old).lines or ()
    return set(new) <= set(old) and any(line.added_by and line.text in gone for line in lines)

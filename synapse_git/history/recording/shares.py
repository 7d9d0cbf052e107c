"""Split a change that several writers have made to one file into consecutive versions, one for each writer.

Two agents' commands may both write a file before it is recorded. `Cause.divide` tells from the changed lines who wrote
what. Each writer's part is a "share". A `Reading` describes one version of the file.
"""

from dataclasses import replace

from synapse_git.history.lines.writers import Cause, Share, Writer, names
from synapse_git.history.recording.checkout.reading import CheckoutReader, Reading, has_content
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import content_of
from synapse_git.history.storage.records import Stamp


def divided(reading: Reading, cause: Cause, blobs: Blobs, reader: CheckoutReader) -> list[tuple[Reading, Cause]]:
    """Return the file's version after each writer's share, with its cause, oldest first.

    The last version is ``reading`` itself. The earlier ones may never have been on disk.
    """
    shares = _shares(reading, cause, blobs, reader)
    if not shares:
        return [(reading, cause)]
    *earlier, last = shares
    # A file that goes through a Git filter cannot be split. Record one change, with all the agents as probable writers.
    if earlier and is_filtered(reading):
        agents = tuple(filter(None, names(share.cause.writer for share in shares)))
        # A ``doubt`` is a text that is set if the user may be the writer. `max` picks one that is not empty.
        doubt = max(share.cause.writer.doubt for share in shares)
        writer = Writer(agents, "probably", last.cause.writer.seen, doubt=doubt)
        return [(reading, last.cause._replace(writer=writer, exact=False))]
    return [*((with_content(reading, b"".join(share.texts)), share.cause) for share in earlier), (reading, last.cause)]


def _shares(reading: Reading, cause: Cause, blobs: Blobs, reader: CheckoutReader) -> list[Share]:
    """Return each writer's share, or none unless the file is text and was text or missing before."""
    if cause.divide is None or reading.excluded or (new := content_of(reading.stored, reading.mode).texts) is None:
        return []
    # Compare with the file's last record, or else with HEAD's version. A mode of 0 means that there was no file.
    if reading.old:
        old = recorded_content(reading.old, blobs).texts if reading.old.copy.mode else []
    else:
        old = content_of(reader.base_content(reading), reading.base.mode).texts if reading.base else []
    return [] if old is None else cause.divide(old, new)


def is_filtered(reading: Reading) -> bool:
    """Return true if the content that Git would store differs from the file in more than line endings."""
    return reading.raw != _on_disk(reading, reading.stored or b"")


def with_content(reading: Reading, stored: bytes) -> Reading:
    """Return a reading of an earlier version of the file, whose content Git would store as ``stored``.

    The file must not be filtered; see `is_filtered`.
    """
    base = reading.base
    raw = _on_disk(reading, stored)
    is_clean = base is not None and base.mode == git_mode(reading.mode) and has_content(base, stored)
    return replace(reading, raw=raw, stored=stored, size=len(raw), stamp=Stamp(settled=False), clean=is_clean)


def _on_disk(reading: Reading, stored: bytes) -> bytes:
    """Return ``stored`` with the line endings that the file has on disk, if Git converts them."""
    return stored if reading.raw == reading.stored else stored.replace(b"\n", b"\r\n")

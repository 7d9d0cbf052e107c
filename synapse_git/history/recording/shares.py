"""Turn one change by several writers into consecutive readings of the file, one for each writer."""

from __future__ import annotations

from dataclasses import replace

from synapse_git.history.lines.writers import Cause, Share, Writer, names
from synapse_git.history.recording.checkout.reading import CheckoutReader, Reading, has_content
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import content_of
from synapse_git.history.storage.records import Stamp


def divided(reading: Reading, cause: Cause, blobs: Blobs, reader: CheckoutReader) -> list[tuple[Reading, Cause]]:
    """The last one is ``reading`` itself. The others are versions that may never have been on the disk."""
    shares = _shares(reading, cause, blobs, reader)
    if not shares:
        return [(reading, cause)]
    *earlier, last = shares
    if earlier and is_filtered(reading):  # the file is one piece
        agents = tuple(filter(None, names(share.cause.writer for share in shares)))
        doubt = max(share.cause.writer.doubt for share in shares)
        writer = Writer(agents, "probably", last.cause.writer.seen, doubt=doubt)
        return [(reading, last.cause._replace(writer=writer, exact=False))]
    return [*((with_content(reading, b"".join(share.texts)), share.cause) for share in earlier), (reading, last.cause)]


def _shares(reading: Reading, cause: Cause, blobs: Blobs, reader: CheckoutReader) -> list[Share]:
    """Empty unless the file is text, and was text or missing before."""
    if cause.divide is None or reading.excluded or (new := content_of(reading.stored, reading.mode).texts) is None:
        return []
    if reading.old:
        old = recorded_content(reading.old, blobs).texts if reading.old.copy.mode else []
    else:
        old = content_of(reader.base_content(reading), reading.base.mode).texts if reading.base else []
    return [] if old is None else cause.divide(old, new)


def is_filtered(reading: Reading) -> bool:
    """Does Git store something else than the file has, line ends aside?"""
    return reading.raw != _on_disk(reading, reading.stored or b"")


def with_content(reading: Reading, stored: bytes) -> Reading:
    """An earlier version of a file that is not filtered. ``stored``: as Git would store it."""
    base = reading.base
    raw = _on_disk(reading, stored)
    is_clean = base is not None and base.mode == git_mode(reading.mode) and has_content(base, stored)
    return replace(reading, raw=raw, stored=stored, size=len(raw), stamp=Stamp(settled=False), clean=is_clean)


def _on_disk(reading: Reading, stored: bytes) -> bytes:
    """``stored`` with the line ends that the file has, if Git converts those."""
    return stored if reading.raw == reading.stored else stored.replace(b"\n", b"\r\n")

"""Read an export of the journal in JSON Lines, the format that the first release wrote.

The file has these lines, in order: a header, a snapshot (only if the journal had been compacted), one line for each
row, and a trailer with the SHA-256 of all lines before it.
"""

from __future__ import annotations

import codecs
import hashlib
from typing import NamedTuple

import msgspec

from synapse_git.base import files
from synapse_hub.journal import formats
from synapse_hub.journal.journal import Mark
from synapse_hub.journal.rows_and_snapshots import Record, Snapshot


class Export(NamedTuple):
    """A parsed export.

    Attributes:
        mark: the hub's id, and the event at which ``rows`` must end.
        base: the snapshot that stands in for the rows that compaction had deleted, if any.
    """

    mark: Mark
    base: Snapshot | None
    rows: list[Record]


class _FormatHeader(msgspec.Struct):
    synapse_git_journal: int


class _SnapshotLine(msgspec.Struct):
    seq: int
    head: str
    digest: str
    body: str


class _RowLine(msgspec.Struct):
    seq: int
    incarnation: int
    batch: str
    kind: str
    body: str
    hash: str


class _Trailer(msgspec.Struct):
    sha256: str = ""


def is_json_lines(path: str) -> bool:
    """Return true if the file begins like a JSON object. Raises: OSError."""
    return files.read(path, 64).removeprefix(codecs.BOM_UTF8).lstrip().startswith(b"{")


def read(path: str) -> Export:
    """Parse an export and verify its checksum, but not the hash chain. CRLF and a byte order mark are accepted.

    Raises:
        NewerFormat: if the header names a newer format.
        ValueError: if the file is not an export, or was altered or cut short.
        OSError: if the file cannot be read.
    """
    with open(path, "rb") as file:
        lines = file.read().removeprefix(codecs.BOM_UTF8).strip().splitlines()
    marker = msgspec.json.decode(lines[0], type=_FormatHeader)
    formats.check(path, marker.synapse_git_journal, formats.JSON_LINES_EXPORT)

    trailer = msgspec.json.decode(lines.pop(), type=_Trailer)
    if hashlib.sha256(b"\n".join(lines) + b"\n").hexdigest() != trailer.sha256:
        raise ValueError("it was altered or cut short")

    mark = msgspec.json.decode(lines.pop(0), type=Mark)
    has_base = bool(lines) and "digest" in msgspec.json.decode(lines[0], type=dict[str, msgspec.Raw])
    base = _snapshot(lines.pop(0)) if has_base else None
    return Export(mark, base, [_record(line) for line in lines])


def _snapshot(line: bytes) -> Snapshot:
    base = msgspec.json.decode(line, type=_SnapshotLine)
    return Snapshot(base.seq, bytes.fromhex(base.head), bytes.fromhex(base.digest), base.body.encode())


def _record(line: bytes) -> Record:
    row = msgspec.json.decode(line, type=_RowLine)
    return Record(row.seq, row.incarnation, row.batch, row.kind, row.body.encode(), bytes.fromhex(row.hash))

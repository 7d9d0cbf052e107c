"""Convert what earlier releases stored of the journal. No other module reads these formats.

Release 0.1.0 wrote its exports in JSON Lines. Such a file has these lines, in order: a header, a snapshot (only if the
journal had been compacted), one line for each row, and a trailer with the SHA-256 of all lines before it.

The journal's own rows are never rewritten, because they form a hash chain. `Record.event` gives the
fields that an old event lacks their defaults.
"""

import codecs
import hashlib
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec

from synapse_git.base import files
from synapse_hub.journal import formats
from synapse_hub.journal.journal import Mark
from synapse_hub.journal.rows_and_snapshots import Record, Snapshot
from synapse_hub.journal.sqlite_store import SqliteStore

# The field ``synapse_git_journal`` in the header.
_JSON_LINES_FORMAT = 1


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


@contextmanager
def current_export(path: str) -> Iterator[str]:
    """Yield ``path``, or a temporary copy in today's format if the file is in JSON Lines. The file is only read.

    Raises:
        NewerFormat: if the header names a newer format.
        ValueError: if the file begins like JSON, but is not an export, or was altered or cut short.
        OSError, StoreError, sqlite3.Error: if the file cannot be read, or the copy cannot be written.
    """
    start = files.read(path, 64).removeprefix(codecs.BOM_UTF8)
    is_json = start.lstrip().startswith(b"{")
    if not is_json:
        yield path
        return
    with tempfile.TemporaryDirectory(prefix="synapse-git-") as folder:
        _convert(path, f"{folder}/export")
        yield f"{folder}/export"


def _convert(path: str, target: str) -> None:
    """Verify the checksum, but not the hash chain, and write ``target``. CRLF and a byte order mark are accepted."""
    lines = Path(path).read_bytes().removeprefix(codecs.BOM_UTF8).strip().splitlines()
    header = msgspec.json.decode(lines[0], type=_FormatHeader)
    formats.check(path, header.synapse_git_journal, _JSON_LINES_FORMAT)

    trailer = msgspec.json.decode(lines.pop(), type=_Trailer)
    if hashlib.sha256(b"\n".join(lines) + b"\n").hexdigest() != trailer.sha256:
        raise ValueError("it was altered or cut short")

    # Besides the format, the header has the fields that today's exports keep in the table `exported`.
    mark = msgspec.json.decode(lines.pop(0), type=Mark)
    has_snapshot = bool(lines) and _is_snapshot(lines[0])
    with closing(SqliteStore(target)) as store:
        if has_snapshot:
            store.save_snapshot(_snapshot(lines.pop(0)))
        store.append([_record(line) for line in lines])
    with closing(sqlite3.connect(target, isolation_level=None)) as copy:
        copy.execute("CREATE TABLE exported (mark TEXT NOT NULL)")
        copy.execute("INSERT INTO exported VALUES (?)", (msgspec.json.encode(mark).decode(),))


def _is_snapshot(line: bytes) -> bool:
    """Return true for a `_SnapshotLine`, and false for a `_RowLine`, which has no digest."""
    return "digest" in msgspec.json.decode(line, type=dict[str, msgspec.Raw])


def _snapshot(line: bytes) -> Snapshot:
    saved = msgspec.json.decode(line, type=_SnapshotLine)
    return Snapshot(saved.seq, bytes.fromhex(saved.head), bytes.fromhex(saved.digest), saved.body.encode())


def _record(line: bytes) -> Record:
    row = msgspec.json.decode(line, type=_RowLine)
    return Record(row.seq, row.incarnation, row.batch, row.kind, row.body.encode(), bytes.fromhex(row.hash))

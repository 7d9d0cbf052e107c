"""Verify, export and import a journal, which is the hub's event log. Importing also repairs a damaged journal.

`salvage` finds the part of a journal that is intact, and `verify`, `export` and `import_journal` build on it.

The "mark" is the file journal.mark. It records the last acknowledged event, and so reveals a journal that was cut
short. Each import starts a new "incarnation" of the journal, whose event numbers and epochs (fencing tokens) continue
far above the old ones.
"""

import hashlib
import os
import shutil
import sqlite3
import tempfile
import time
import uuid
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from typing import Any

import msgspec

from synapse_git.base import files
from synapse_hub.core.events import IncarnationStarted
from synapse_hub.core.state import State, apply
from synapse_hub.journal import migrations, restore_notices
from synapse_hub.journal.formats import NewerFormat
from synapse_hub.journal.journal import ID_FILE, JournalBroken, Mark, MarkFile, checked
from synapse_hub.journal.rows_and_snapshots import GENESIS, Record, Snapshot, UnknownEvent, restore, seal
from synapse_hub.journal.sqlite_store import (
    SQLITE_ERRORS,
    SqliteStore,
    StoreError,
    check_format,
    copy_synced,
    first_seq,
    open_reader,
    read,
    read_snapshots,
    sync_file,
)

# The subdirectory in which replaced journals are backed up.
KEPT = "kept"
_SQLITE_SUFFIXES = ("", "-wal", "-shm")
# An import skips this many event numbers and epochs, since lost events may have used some.
_NUMBERS_SKIPPED = 1_000_000


class ArchiveError(Exception):
    """An export or import has failed. The message says why."""


# ---- the intact part of a journal ----


class Intact(msgspec.Struct, frozen=True):
    """The intact part of a journal.

    Attributes:
        base: the snapshot at which the replay started, or None if it started from nothing.
        rows: the intact rows after ``base``.
        state: the state after those rows.
        head: the last hash of the chain.
        damage: a description of the damage, or '' if none was found.
    """

    base: Snapshot | None
    rows: list[Record]
    state: State
    head: bytes
    damage: str = ""


def salvage(connection: sqlite3.Connection) -> Intact:
    """Replay as much of a journal as possible, and return that part.

    The replay starts at the oldest row. If it meets damage, it is tried again from each snapshot, since a snapshot may
    lie after the damage. The attempt that gets furthest wins.

    Raises: NewerFormat.
    """
    snapshots: list[Snapshot] = []
    try:
        # The snapshots come newest first. `whole` checks a snapshot's digest.
        snapshots = [snapshot for snapshot in read_snapshots(connection) if snapshot.whole()]
        # If old rows have been deleted, the replay must start from the oldest snapshot instead of from nothing.
        oldest = snapshots[-1] if snapshots and first_seq(connection) != 1 else None
    except StoreError:
        oldest = None
    for base in snapshots:
        base.check_format()
    from_oldest = replay_intact(oldest, read(connection, oldest.seq if oldest else 0))
    if not from_oldest.damage:
        return from_oldest
    attempts = (from_oldest, *(replay_intact(base, read(connection, base.seq)) for base in snapshots))
    best = max(attempts, key=lambda attempt: attempt.state.seq)
    return msgspec.structs.replace(best, damage=best.damage or from_oldest.damage)


def replay_intact(base: Snapshot | None, records: Iterator[Record]) -> Intact:
    """Replay ``records`` on ``base`` up to the first damaged one. Raises: NewerFormat."""
    try:
        state, head = (restore(base), base.head) if base else (State(), GENESIS)
    except msgspec.MsgspecError as error:
        return Intact(None, [], State(), GENESIS, f"a snapshot cannot be read: {error}")
    rows: list[Record] = []
    try:
        for record in checked(records, state.seq, head):
            state, head = apply(state, record.event()), record.hash
            rows.append(record)
    except (JournalBroken, UnknownEvent, StoreError) as error:
        # Cut off the error's advice ("Put the newest copy back…"), and keep only the description.
        return Intact(base, rows, state, head, str(error).partition(". Put")[0])
    return Intact(base, rows, state, head)


def mark_of(directory: str) -> Mark | None:
    """Read the high-water mark in ``directory``; None if there is none."""
    path = os.path.join(directory, "journal.mark")
    if not os.path.exists(path):
        return None
    with closing(MarkFile(path)) as file:
        return file.read()


# ---- verify and export ----


def verify(directory: str) -> dict[str, Any]:
    """Check every row, both snapshots and the mark. Damage is reported in the result, and never raised."""
    path = os.path.join(directory, "journal.db")
    mark = None
    try:
        check_format(path)
        mark = mark_of(directory)
        with closing(open_reader(path)) as connection:
            intact = salvage(connection)
            snapshots = read_snapshots(connection)
    except (NewerFormat, StoreError, *SQLITE_ERRORS) as error:
        return {"ok": False, "events": 0, "epoch": 0, "hub_id": mark and mark.hub_id, "detail": str(error)}
    detail = intact.damage or _describe_loss(intact, mark)
    if not detail and not all(snapshot.whole() for snapshot in snapshots):
        detail = "a snapshot is damaged; the hub replays without it"
    return {
        "ok": not detail,
        "events": intact.state.seq,
        "epoch": intact.state.epoch,
        "hub_id": mark and mark.hub_id,
        "incarnation": mark and mark.incarnation,
        "detail": detail or "every event is in its place and unaltered",
    }


def _describe_loss(intact: Intact, mark: Mark | None) -> str:
    """Say which acknowledged events ``intact`` lacks; '' if it has them all."""
    seq = intact.state.seq
    if mark is None:
        return "journal.mark is gone, so nobody knows whether events are missing at the end"
    if seq >= mark.seq:
        return ""
    what = f"events {seq + 1} to {mark.seq} are" if seq else f"all of the {mark.seq} events are"
    return f"{what} lost: what was claimed, released, said or noted in them is forgotten"


def export(directory: str, target: str, attached: Mapping[str, bytes] | None = None) -> dict[str, Any]:
    """Write a copy of the journal to ``target``, a file that only the user can read. A hub may be running meanwhile.

    Args:
        attached: the contents of other files to store in the export, by name.

    Raises:
        ArchiveError: ``target`` exists or cannot be written, or the journal is damaged or of a newer format.
    """
    if os.path.lexists(target):
        raise ArchiveError(f"{target} exists already; name a new file")
    path = os.path.join(directory, "journal.db")
    draft = f"{target}.{os.getpid()}.draft"
    try:
        check_format(path)
        mark = mark_of(directory)
        copy_synced(path, draft)
        with closing(sqlite3.connect(draft, isolation_level=None)) as copy:
            copy.execute("PRAGMA journal_mode=DELETE")
            intact = salvage(copy)
            if intact.damage or mark is None:
                damage = intact.damage or "no mark"
                raise ArchiveError(f"the journal is damaged ({damage}), so it is not exported. See: hub verify")
            export_mark = Mark(mark.hub_id, mark.incarnation, intact.state.seq, intact.state.epoch, intact.head.hex())
            copy.execute("CREATE TABLE exported (mark TEXT NOT NULL)")
            copy.execute("INSERT INTO exported VALUES (?)", (msgspec.json.encode(export_mark).decode(),))
            if attached:
                _attach(copy, attached)
        sync_file(draft)
        with open(draft, "rb") as file:
            digest = hashlib.file_digest(file, "sha256").hexdigest()
        os.replace(draft, target)
    except NewerFormat as error:
        raise ArchiveError(str(error)) from error
    except (StoreError, OSError, *SQLITE_ERRORS) as error:
        raise ArchiveError(f"cannot write {target}: {error}") from error
    finally:
        _remove(draft)
    return {"file": target, "events": intact.state.seq, "sha256": digest}


def _attach(copy: sqlite3.Connection, attached: Mapping[str, bytes]) -> None:
    copy.execute("CREATE TABLE attachments (name TEXT PRIMARY KEY, body BLOB NOT NULL, sha256 BLOB NOT NULL)")
    for name, body in attached.items():
        copy.execute("INSERT INTO attachments VALUES (?, ?, ?)", (name, body, hashlib.sha256(body).digest()))


def attachments(source: str) -> dict[str, bytes]:
    """Read the files that `export` stored in ``source``, by name. Raises: ArchiveError."""
    with _open_source(source) as connection:
        if not _has_table(connection, "attachments"):
            return {}
        rows = connection.execute("SELECT name, CAST(body AS BLOB), sha256 FROM attachments").fetchall()
    for name, body, digest in rows:
        if hashlib.sha256(body).digest() != digest:
            raise ArchiveError(f"{name} in {source} is damaged; not importing it")
    return {name: body for name, body, _ in rows}


def _has_table(connection: sqlite3.Connection, name: str) -> bool:
    return connection.execute("SELECT 1 FROM sqlite_master WHERE name = ?", (name,)).fetchone() is not None


def _remove(path: str) -> None:
    """Delete an SQLite file with its ``-wal`` and ``-shm``."""
    for suffix in _SQLITE_SUFFIXES:
        files.remove(path + suffix)


# ---- import ----


def import_journal(directory: str, source: str) -> dict[str, Any]:
    """Replace the journal in ``directory`` with the one in ``source``, as a new incarnation.

    ``source`` is an export or a journal file. If it is '', the current journal is repaired from its intact part.

    The caller must hold the hub's lock. The old journal is backed up, and the result names the backup. The hub keeps
    its id if the id can still be read.

    Raises:
        ArchiveError: ``source`` cannot be read, there is no journal, or either has a newer format.
    """
    path = os.path.join(directory, "journal.db")
    try:
        check_format(path)
        # Read the current journal even if there is a source, so that one from a newer release is never replaced.
        current = _salvage_file(path)
        imported, source_mark = _read_source(source) if source else (current, None)
    except NewerFormat as error:
        raise ArchiveError(str(error)) from error
    mark = mark_of(directory)
    if not source and not mark and not os.path.lexists(path):
        raise ArchiveError(f"there is no journal in {directory}. A hub that starts begins one")
    # A hub that has granted nothing yet (its epoch is 0) takes over the hub id of the export.
    mark_with_id = mark if mark and (mark.epoch or not source_mark) else source_mark
    known_id = mark_with_id.hub_id if mark_with_id else _read_hub_id(directory)
    row = _first_row(imported, mark, source_mark, os.path.basename(source))
    restored, new_rows = apply(imported.state, row.event()), [row]
    for notice in restore_notices.for_lost_claims(current.state, restored):
        row = seal(notice, row.seq + 1, row.incarnation, "import", row.hash)
        new_rows.append(row)
    _write_journal(path + ".fresh", imported, new_rows)
    backup = _back_up(directory)
    # Write the mark before replacing the journal. After a crash in between, the old journal is behind its mark, so the
    # hub refuses to use it.
    # ``turn`` counts the writes of the mark. The mark with the highest count is the one that is read.
    turn, epoch = mark.turn + 1 if mark else 0, restored.epoch
    with closing(MarkFile(os.path.join(directory, "journal.mark"))) as file:
        file.write(Mark(known_id or uuid.uuid4().hex, row.incarnation, row.seq, epoch, row.hash.hex(), turn))
    for suffix in ("-wal", "-shm"):
        files.remove(path + suffix)
    os.replace(path + ".fresh", path)
    sync_file(directory)
    problems = [imported.damage, "" if source else _describe_loss(imported, mark)]
    return {
        "events": row.seq,
        "incarnation": row.incarnation,
        "kept": backup,
        "detail": "; ".join(filter(None, problems)),
        "same_hub": bool(known_id),
        "teams": sorted(imported.state.team.governed),
    }


def _salvage_file(path: str) -> Intact:
    """Return the intact part of the journal at ``path``. Raises: NewerFormat."""
    try:
        with closing(open_reader(path)) as connection:
            return salvage(connection)
    except (StoreError, *SQLITE_ERRORS) as error:
        return Intact(None, [], State(), GENESIS, f"{path} cannot be read: {error}")


def _first_row(intact: Intact, own_mark: Mark | None, exported_mark: Mark | None, source: str) -> Record:
    """Return the first row of the new incarnation. Spec: INV-EF-1.

    Its event number and epoch jump far ahead, past any that lost events may have used.
    """
    marks = [mark for mark in (own_mark, exported_mark) if mark]
    floor = 0
    is_on_new_disk = exported_mark and (own_mark is None or own_mark.hub_id != exported_mark.hub_id)
    # ``team.governed`` is not empty if the journal's hub is in a team.
    if is_on_new_disk or intact.state.team.governed:
        # The original hub may have continued after the export, or may have been restored on another machine too.
        # Nothing here says how far its numbers got. No hub issues a number every microsecond, so the current time in
        # microseconds is above them all. It also stays below 2**53, which JSON readers need.
        floor = time.time_ns() // 1000
    incarnation = (
        max([1, *(known_mark.incarnation for known_mark in marks), *(row.incarnation for row in intact.rows[-1:])]) + 1
    )
    started = IncarnationStarted(
        at=max(time.time(), intact.state.last_at),
        incarnation=incarnation,
        epoch=max([floor, intact.state.epoch, *(known_mark.epoch for known_mark in marks)]) + _NUMBERS_SKIPPED,
        first_seq=max([floor, intact.state.seq, *(known_mark.seq for known_mark in marks)]) + _NUMBERS_SKIPPED,
        source=source or "what was intact",
    )
    return seal(started, started.first_seq, incarnation, "import", intact.head)


def _read_source(source: str) -> tuple[Intact, Mark | None]:
    """Read the journal in ``source``, and its mark if it is an export. Raises: ArchiveError."""
    with _open_source(source) as connection:
        intact, mark = salvage(connection), _exported_mark(connection)
    is_complete = not intact.damage and (not mark or (intact.state.epoch, intact.head.hex()) == (mark.epoch, mark.head))
    # An export must be complete. A plain journal file may be damaged, as long as some of it is intact.
    if not is_complete and (mark or not intact.state.seq):
        raise ArchiveError(f"{source} is no journal, or was altered or cut short; not importing it")
    return intact, mark


@contextmanager
def _open_source(source: str) -> Iterator[sqlite3.Connection]:
    """Open an export or a journal file for reading. Raises: ArchiveError, also for an error in the ``with`` block."""
    try:
        with migrations.current_export(source) as path:
            check_format(path)
            with closing(open_reader(path)) as connection:
                yield connection
    except NewerFormat as error:
        raise ArchiveError(str(error)) from error
    except OSError as error:
        raise ArchiveError(f"cannot read {source}: {error.strerror}") from error
    except (StoreError, ValueError, *SQLITE_ERRORS, msgspec.MsgspecError) as error:
        raise ArchiveError(f"{source} cannot be read as a journal: {error}") from error


def _exported_mark(connection: sqlite3.Connection) -> Mark | None:
    """Return the mark that is stored in an export, or None if this journal is not an export."""
    if not _has_table(connection, "exported"):
        return None
    return msgspec.json.decode(connection.execute("SELECT mark FROM exported").fetchone()[0], type=Mark)


def _read_hub_id(directory: str) -> str:
    """Read the hub's id from its separate file; '' if there is none."""
    hub_id = files.read_or_empty(os.path.join(directory, ID_FILE), 64).decode("ascii", "replace").strip()
    return hub_id if hub_id.isalnum() else ""


def _write_journal(path: str, intact: Intact, new_rows: list[Record]) -> None:
    _remove(path)
    store = SqliteStore(path)
    if intact.base:
        store.save_snapshot(intact.base)
    store.append([*intact.rows, *new_rows])
    store.close()
    sync_file(path)


def _back_up(directory: str) -> str:
    """Copy the journal and its mark into a new backup directory, and return the path of that directory."""
    parent = os.path.join(directory, KEPT)
    os.makedirs(parent, mode=0o700, exist_ok=True)
    kept = tempfile.mkdtemp(prefix=time.strftime("%Y%m%dT%H%M%S-"), dir=parent)
    for name in ("journal.db", "journal.db-wal", "journal.mark"):
        source = os.path.join(directory, name)
        with suppress(FileNotFoundError):
            if not name.endswith("-wal") or os.path.getsize(source):  # a reader leaves an empty WAL behind
                shutil.copyfile(source, os.path.join(kept, name))
    return kept


def put_aside(directory: str, hub_id: str) -> None:
    """Back up the journal in ``directory``, and replace it with an empty one for ``hub_id``. Raises: NewerFormat."""
    check_format(os.path.join(directory, "journal.db"))
    _back_up(directory)
    _remove(os.path.join(directory, "journal.db"))
    files.remove(os.path.join(directory, "journal.mark"))
    with closing(MarkFile(os.path.join(directory, "journal.mark"))) as file:
        file.write(Mark(hub_id, 1, 0, 0, GENESIS.hex()))

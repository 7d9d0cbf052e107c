"""The hub's write-ahead log. Events are appended before they are acknowledged, and replayed at the next start.

Each event is a numbered row in ``journal.db``, and has a hash that also covers the previous row's hash. A second file,
``journal.mark``, records the last acknowledged event (the "mark"). The hub refuses a journal that is damaged or ends
before its mark. The hub might otherwise have forgotten a claim, and grant the same claim twice.

An "epoch" is the increasing number that the hub gives to each grant of a claim. The "incarnation" is a number that
rises when the journal is imported or repaired. A "shared" journal is one that several hubs use through PostgreSQL, and
only their leader appends to it.

Start reading at `Journal.replay` and `Journal.append`.
"""

import os
import uuid
import zlib
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import partial

import msgspec

from synapse_git.base import files
from synapse_hub.core.events import Event
from synapse_hub.core.state import State, apply
from synapse_hub.journal.formats import NewerFormat
from synapse_hub.journal.rows_and_snapshots import GENESIS, Record, Snapshot, UnknownEvent, chain, restore, seal
from synapse_hub.journal.sqlite_store import Damaged, SqliteStore, StoreError, check_format, sync_file

REPAIR = (
    "Put the newest copy back (journal.db with its journal.db-wal), or start again from what is intact: "
    "synapse-git hub import"
)
# The number of events between two snapshots.
SNAPSHOT_EVERY = 10_000
# Compaction always keeps this many of the newest rows.
KEPT_EVENTS = 100_000
_ROWS_PER_COMPACTION = 1000
# An upper bound for the number of events in one `append`.
_LARGEST_BATCH = 10_000


class JournalBroken(Exception):
    """The journal cannot be trusted, so the hub must grant nothing. The message says why, and how to repair it."""


class Journal:
    """The journal in one directory. Only the hub's writer thread may call its methods, except for `sync_mark`."""

    def __init__(
        self, directory: str, open_store: Callable[[str], SqliteStore] = SqliteStore, *, shared: bool = False
    ) -> None:
        """Open or create the journal in ``directory``.

        Call `replay` before the first `append`. For a ``shared`` journal, call `recover` instead.

        Raises:
            JournalBroken: if the journal is damaged or has a newer format, or if the journal or its mark is missing.
            StoreError: if the file cannot be opened.
        """
        self.path = os.path.join(directory, "journal.db")
        try:
            check_format(self.path)
        except NewerFormat as error:
            raise JournalBroken(str(error)) from error
        with ExitStack() as on_error:
            self._open(directory, open_store, on_error, shared=shared)
            on_error.pop_all()
        self._head = GENESIS
        self._seq = 0
        self._snapshot_seq = 0
        # The ``seq`` of the older of the two snapshots. Both snapshots cover the rows up to there, so those rows may be
        # deleted.
        self._deletable_upto = 0

    def _open(
        self, directory: str, open_store: Callable[[str], SqliteStore], on_error: ExitStack, *, shared: bool
    ) -> None:
        existed = os.path.exists(self.path) and os.path.getsize(self.path) > 0
        self._mark_file = MarkFile(os.path.join(directory, "journal.mark"))
        on_error.callback(self._mark_file.close)
        stored_mark = self._mark_file.read()
        if stored_mark and not existed and not shared:
            raise JournalBroken(f"{self.path} is gone, but {stored_mark.seq} events of it were acknowledged. {REPAIR}")
        try:
            self._store = open_store(self.path)
            on_error.callback(self._store.close)
            has_lost_mark = (
                stored_mark is None and existed and not shared and next(self._store.replay(0), None) is not None
            )
        except Damaged as error:
            raise JournalBroken(f"{error}. {REPAIR}") from error
        if has_lost_mark:
            raise JournalBroken(
                f"{self.path} holds events, but journal.mark, which says how many were acknowledged, is gone. "
                f"Put it back from the same copy, or start again from what is intact: synapse-git hub import"
            )
        self._mark = stored_mark or Mark(uuid.uuid4().hex, 1, 0, 0, GENESIS.hex())
        if stored_mark is None:
            self._mark_file.write(self._mark)
            self._mark_file.sync()
            sync_file(directory)
        # Repositories are bound to the hub's id. Store the id in a second file, so that it survives the loss of the
        # mark.
        files.write(os.path.join(directory, ID_FILE), self._mark.hub_id.encode(), 0o600)

    @property
    def hub_id(self) -> str:
        return self._mark.hub_id

    @property
    def incarnation(self) -> int:
        return self._mark.incarnation

    @property
    def mark(self) -> Mark:
        """The high-water mark: the last event that was committed and synced."""
        return self._mark

    @property
    def leads(self) -> bool:
        """True if this hub is the only one that may append. Always true for a journal that is not shared."""
        return self._store.leads

    @property
    def term(self) -> int:
        """A number that changes each time this hub becomes the leader."""
        return self._store.term

    def replay(self) -> State:
        """Rebuild the state, and check each row. A hub that is not the leader gets an empty state. Spec: INV-RR-1.

        Raises:
            JournalBroken: if the rows have a gap, a wrong hash or a newer format, or if acknowledged rows are missing.
        """
        if not self.leads:
            return State()
        return self._resume_at(*_replay_and_verify(self._store, self._mark))

    def _resume_at(self, state: State, head: bytes) -> State:
        """Prepare to append after the replayed ``state``, whose last row has the hash ``head``. Return ``state``."""
        self._head, self._seq = head, state.seq
        seqs = [snapshot.seq for snapshot in self._store.snapshots()]
        self._snapshot_seq = max(seqs, default=0)
        self._deletable_upto = min(seqs) if len(seqs) > 1 else 0
        return state

    def append(self, events: Sequence[Event], batch: str, epoch: int) -> None:
        """Commit ``events`` as one transaction, and move the mark to the last of them.

        Args:
            batch: an id for the transaction, which is stored in each row.
            epoch: the highest epoch issued so far.

        Raises:
            StoreError: the events may or may not have been committed. Call `recover` to find out.
        """
        records: list[Record] = []
        head = self._head
        for event in events:
            record = seal(event, self._seq + len(records) + 1, self.incarnation, batch, head)
            head = record.hash
            records.append(record)
        self._store.append(records)
        self._head, self._seq = head, self._seq + len(records)
        self._write_mark(Mark(self.hub_id, self.incarnation, self._seq, epoch, head.hex(), self._mark.turn + 1))

    def _write_mark(self, mark: Mark) -> None:
        try:
            self._mark_file.write(mark)
        except OSError as error:
            raise StoreError(f"writing the mark beside {self.path}: {error}") from error
        self._mark = mark

    def sync_mark(self) -> None:
        """Flush the mark to disk. Raises: OSError."""
        self._mark_file.sync()

    def probe(self) -> None:
        """Check that the store can be written. Raises: StoreError."""
        self._store.probe()

    def recover(self, batch: str) -> tuple[State, bool]:
        """Reload the journal after a failed `append`. Returns the durable state, and whether ``batch`` is in it.

        Raises:
            StoreError, OSError: the store is not available. Retry later.
            JournalBroken: the rows fail their checks.
        """
        identity, state, head, committed = self._store.renew(partial(self._replay_store, batch))
        self._resume_at(state, head)
        self._write_mark(Mark(*identity, state.seq, state.epoch, head.hex(), self._mark.turn + 1))
        self._mark_file.sync()
        return state, committed

    def _replay_store(self, batch: str, store: SqliteStore) -> tuple[tuple[str, int], State, bytes, bool]:
        """Replay ``store``, and return ``(identity, state, hash of the last row, whether batch was committed)``."""
        identity = store.identity(self.hub_id, self.incarnation)
        # A shared store may hold a journal with another hub id or incarnation. This hub's mark says nothing about such
        # a journal, so compare it with an empty mark.
        is_same_journal = identity == (self.hub_id, self.incarnation)
        mark = self._mark if is_same_journal else Mark(*identity, 0, 0, GENESIS.hex())
        state, head = _replay_and_verify(store, mark)
        # If ``batch`` was committed, it is among the last rows, and after the mark.
        last_rows = store.replay(max(mark.seq, state.seq - _LARGEST_BATCH)) if batch else iter(())
        return identity, state, head, any(record.batch == batch for record in last_rows)

    def snapshot_due(self) -> bool:
        """Return true if enough events have been appended since the last snapshot to take another."""
        return self._seq - self._snapshot_seq >= SNAPSHOT_EVERY

    @property
    def head(self) -> bytes:
        """The hash of the last row."""
        return self._head

    def keep(self, snapshot: Snapshot) -> None:
        """Store ``snapshot``. `compact` may then delete the rows up to the previous snapshot. Raises: StoreError."""
        self._store.save_snapshot(snapshot)
        self._deletable_upto, self._snapshot_seq = self._snapshot_seq, snapshot.seq

    def compact(self) -> bool:
        """Delete some old rows that the snapshots cover, and return true if there may be more. Raises: StoreError."""
        upto = min(self._deletable_upto, self._seq - KEPT_EVENTS)
        return upto > 0 and self._store.forget(upto, _ROWS_PER_COMPACTION) == _ROWS_PER_COMPACTION

    def close(self) -> None:
        self._store.close()
        self._mark_file.close()


def _replay_and_verify(store: SqliteStore, mark: Mark) -> tuple[State, bytes]:
    """Replay ``store`` and compare it with ``mark``. Returns the state and the last hash. Raises: JournalBroken."""
    try:
        state, head = _starting_point(store.snapshots(), mark)
        for record in checked(store.replay(state.seq), state.seq, head, mark):
            state, head = apply(state, record.event()), record.hash
    except NewerFormat as error:
        raise JournalBroken(str(error)) from error
    except (UnknownEvent, StoreError) as error:
        raise JournalBroken(f"the journal cannot be replayed: {error}. {REPAIR}") from error
    if state.seq < mark.seq or state.epoch < mark.epoch:
        raise JournalBroken(
            f"the journal ends at event {state.seq} (epoch {state.epoch}), but {mark.seq} (epoch {mark.epoch}) was "
            f"acknowledged: it lost its end or is an older copy. {REPAIR}"
        )
    return state, head


def _starting_point(snapshots: Sequence[Snapshot], mark: Mark) -> tuple[State, bytes]:
    """Return the state and hash of the newest intact snapshot, or those of an empty journal if there is none."""
    for snapshot in snapshots:
        # Skip a snapshot that is damaged, or that is at the marked event but has another hash than the mark.
        if not snapshot.whole() or (snapshot.seq == mark.seq and snapshot.head.hex() != mark.head):
            continue
        try:
            return restore(snapshot), snapshot.head
        except msgspec.MsgspecError:
            continue
    return State(), GENESIS


def checked(records: Iterator[Record], seq: int, head: bytes, mark: Mark | None = None) -> Iterator[Record]:
    """Yield ``records``, and check that their numbers have no gap and that their hashes are right.

    Args:
        seq: the number of the row before the first record.
        head: the hash of the row before the first record.
        mark: if given, the row that the mark names must have the mark's hash.

    Raises:
        JournalBroken: at the first record that fails a check.
    """
    for record in records:
        # An import or a repair deliberately skips ahead, so that no event number is used twice.
        if record.seq != seq + 1 and record.kind != "incarnation_started":
            raise JournalBroken(f"the journal has a gap: event {seq + 1} is missing. {REPAIR}")
        digest = chain(head, record.seq, record.incarnation, record.batch, record.kind, record.body)
        if digest != record.hash:
            raise JournalBroken(f"event {record.seq} of the journal was altered. {REPAIR}")
        if mark and record.seq == mark.seq and digest.hex() != mark.head:
            raise JournalBroken(f"event {record.seq} is not the one that was acknowledged: another journal. {REPAIR}")
        yield record
        seq, head = record.seq, digest


# ---- the high-water mark ----


_SLOT_BYTES = 512

ID_FILE = "hub.id"


class Mark(msgspec.Struct, frozen=True):
    """The high-water mark: the last event that was acknowledged.

    Attributes:
        seq: the event's number.
        epoch: the highest epoch issued so far.
        head: the hash of the event's row, in hex.
        turn: how many times the mark has been written. It selects the slot in the `MarkFile`.
    """

    hub_id: str
    incarnation: int
    seq: int
    epoch: int
    head: str
    turn: int = 0


class MarkFile:
    """The file that stores the `Mark`. It reveals a truncated or older journal, which SQLite itself would accept.

    Writes alternate between two slots, so a torn write leaves the other slot intact. Write a mark only after its events
    are committed, because a mark that is ahead would make a healthy journal look truncated. One thread writes, and
    another may call `sync`.
    """

    def __init__(self, path: str) -> None:
        """Open the file, or create it with mode 0600. Raises: OSError."""
        self._descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
        if os.fstat(self._descriptor).st_size < 2 * _SLOT_BYTES:
            os.pwrite(self._descriptor, b"\n" * 2 * _SLOT_BYTES, 0)  # preallocated, in case the disk fills up
        self._dirty = False

    def read(self) -> Mark | None:
        """Return the mark in the newer intact slot, or None if neither slot is intact."""
        raw = os.pread(self._descriptor, 2 * _SLOT_BYTES, 0)
        marks = [mark for at in (0, _SLOT_BYTES) if (mark := _parse_slot(raw[at : at + _SLOT_BYTES]))]
        return max(marks, key=lambda mark: mark.turn, default=None)

    def write(self, mark: Mark) -> None:
        """Write ``mark`` to its slot. It survives a crash of the process at once, and a power loss after `sync`."""
        body = msgspec.json.encode(mark)
        slot = b"%08x " % zlib.crc32(body) + body + b"\n"
        os.pwrite(self._descriptor, slot.ljust(_SLOT_BYTES), (mark.turn % 2) * _SLOT_BYTES)
        self._dirty = True

    def sync(self) -> None:
        """Flush to disk, if there was a write since the last flush."""
        if self._dirty:
            self._dirty = False
            os.fsync(self._descriptor)

    def close(self) -> None:
        self.sync()
        os.close(self._descriptor)


def _parse_slot(slot: bytes) -> Mark | None:
    """Decode a slot, which holds a CRC-32 in hex, a space and the mark as JSON. Return None if it is damaged."""
    checksum, _, body = slot.rstrip(b" \n\0").partition(b" ")
    try:
        if int(checksum, 16) != zlib.crc32(body):
            return None
        return msgspec.json.decode(body, type=Mark)
    except ValueError, msgspec.MsgspecError:
        return None

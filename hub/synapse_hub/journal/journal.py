"""The write-ahead log of the hub: append, replay, and the judgement whether what is there may be granted from."""

from __future__ import annotations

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
# A snapshot is taken after so many events; so many of the newest rows are kept in any case.
SNAPSHOT_EVERY = 10_000
KEPT_EVENTS = 100_000
_FORGET_CHUNK = 1000
# More events than one `append` has.
_LARGEST_BATCH = 10_000


class JournalBroken(Exception):
    """What is on the disk must not be granted from. The text says what is wrong and how to go on."""


class Journal:
    """One directory's journal. All methods belong to the writer's thread, but for `sync_mark`."""

    def __init__(
        self, directory: str, open_store: Callable[[str], SqliteStore] = SqliteStore, *, shared: bool = False
    ) -> None:
        """Open what is in ``directory``, or start it. Call `replay` before `append`, and of a ``shared`` one `recover`.

        Raises:
            JournalBroken: it is older or other than the mark beside it says, or of a newer format.
            StoreError: the file cannot be opened.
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
        # Rows up to here are told by two snapshots.
        self._forgettable = 0

    def _open(
        self, directory: str, open_store: Callable[[str], SqliteStore], on_error: ExitStack, *, shared: bool
    ) -> None:
        existed = os.path.exists(self.path) and os.path.getsize(self.path) > 0
        self._mark_file = MarkFile(os.path.join(directory, "journal.mark"))
        on_error.callback(self._mark_file.close)
        found = self._mark_file.read()
        if found and not existed and not shared:
            raise JournalBroken(f"{self.path} is gone, but {found.seq} events of it were acknowledged. {REPAIR}")
        try:
            self._store = open_store(self.path)
            on_error.callback(self._store.close)
            unmarked = found is None and existed and not shared and next(self._store.replay(0), None) is not None
        except Damaged as error:
            raise JournalBroken(f"{error}. {REPAIR}") from error
        if unmarked:
            raise JournalBroken(
                f"{self.path} holds events, but journal.mark, which says how many were acknowledged, is gone. "
                f"Put it back from the same copy, or start again from what is intact: synapse-git hub import"
            )
        self._mark = found or Mark(uuid.uuid4().hex, 1, 0, 0, GENESIS.hex())
        if found is None:
            self._mark_file.write(self._mark)
            self._mark_file.sync()
            sync_file(directory)
        # Repositories are bound to it, so it outlives the mark.
        files.write(os.path.join(directory, ID_FILE), self._mark.hub_id.encode(), 0o600)

    @property
    def hub_id(self) -> str:
        return self._mark.hub_id

    @property
    def incarnation(self) -> int:
        return self._mark.incarnation

    @property
    def mark(self) -> Mark:
        """How far it is covered by a full sync."""
        return self._mark

    @property
    def leads(self) -> bool:
        """Does nobody else append to it? Nobody ever does, unless it is shared."""
        return self._store.leads

    @property
    def term(self) -> int:
        """Another number each time that this hub has begun to lead."""
        return self._store.term

    def replay(self) -> State:
        """The state that the journal tells, every row checked; nothing where others may add to it. Spec: INV-RR-1.

        Raises:
            JournalBroken: a gap, a broken chain, a newer format, or rows missing that were acknowledged.
        """
        if not self.leads:
            return State()
        return self._go_on(*_replayed(self._store, self._mark))

    def _go_on(self, state: State, head: bytes) -> State:
        self._head, self._seq = head, state.seq
        seqs = [snapshot.seq for snapshot in self._store.snapshots()]
        self._snapshot_seq = max(seqs, default=0)
        self._forgettable = min(seqs) if len(seqs) > 1 else 0
        return state

    def append(self, events: Sequence[Event], batch: str, epoch: int) -> None:
        """Commit ``events`` as one transaction; ``epoch``: the highest issued with them.

        Raises:
            StoreError: whether they are there is unknown until `recover`.
        """
        records: list[Record] = []
        head = self._head
        for event in events:
            record = seal(event, self._seq + len(records) + 1, self.incarnation, batch, head)
            head = record.hash
            records.append(record)
        self._store.append(records)
        self._head, self._seq = head, self._seq + len(records)
        self._advance(Mark(self.hub_id, self.incarnation, self._seq, epoch, head.hex(), self._mark.turn + 1))

    def _advance(self, mark: Mark) -> None:
        try:
            self._mark_file.write(mark)
        except OSError as error:
            raise StoreError(f"writing the mark beside {self.path}: {error}") from error
        self._mark = mark

    def sync_mark(self) -> None:
        """Bring the mark to the disk. Raises: OSError."""
        self._mark_file.sync()

    def probe(self) -> None:
        """Exercise the write path. Raises: StoreError."""
        self._store.probe()

    def recover(self, batch: str) -> tuple[State, bool]:
        """After a failed `append`: the state that is durable, and whether ``batch`` is in it.

        Raises:
            StoreError, OSError: not possible now; try again.
            JournalBroken: the rows do not hold together.
        """
        identity, state, head, committed = self._store.renew(partial(self._examined, batch))
        self._go_on(state, head)
        self._advance(Mark(*identity, state.seq, state.epoch, head.hex(), self._mark.turn + 1))
        self._mark_file.sync()
        return state, committed

    def _examined(self, batch: str, store: SqliteStore) -> tuple[tuple[str, int], State, bytes, bool]:
        """Whose rows they are, where they lead, and whether ``batch`` is among the last."""
        identity = store.identity(self.hub_id, self.incarnation)
        # What was acknowledged of another journal says nothing of this one.
        known = identity == (self.hub_id, self.incarnation)
        mark = self._mark if known else Mark(*identity, 0, 0, GENESIS.hex())
        state, head = _replayed(store, mark)
        last = store.replay(max(mark.seq, state.seq - _LARGEST_BATCH)) if batch else iter(())
        return identity, state, head, any(record.batch == batch for record in last)

    def snapshot_due(self) -> bool:
        """Have enough events come since the last one?"""
        return self._seq - self._snapshot_seq >= SNAPSHOT_EVERY

    @property
    def head(self) -> bytes:
        """The hash of the last row."""
        return self._head

    def keep(self, snapshot: Snapshot) -> None:
        """Store ``snapshot``; from then on what is old enough may be forgotten. Raises: StoreError."""
        self._store.save_snapshot(snapshot)
        self._forgettable, self._snapshot_seq = self._snapshot_seq, snapshot.seq

    def tidy(self) -> bool:
        """Forget some of the oldest rows, if there is cause; whether there is more to do. Raises: StoreError."""
        upto = min(self._forgettable, self._seq - KEPT_EVENTS)
        return upto > 0 and self._store.forget(upto, _FORGET_CHUNK) == _FORGET_CHUNK

    def close(self) -> None:
        self._store.close()
        self._mark_file.close()


def _replayed(store: SqliteStore, mark: Mark) -> tuple[State, bytes]:
    """The state, and the hash of the last row. Raises: JournalBroken."""
    try:
        state, head = _start(store.snapshots(), mark)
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


def _start(snapshots: Sequence[Snapshot], mark: Mark) -> tuple[State, bytes]:
    """The newest snapshot that is whole, and its hash; else the beginning."""
    for snapshot in snapshots:
        if not snapshot.whole() or (snapshot.seq == mark.seq and snapshot.head.hex() != mark.head):
            continue
        try:
            return restore(snapshot), snapshot.head
        except msgspec.MsgspecError:
            continue
    return State(), GENESIS


def checked(records: Iterator[Record], seq: int, head: bytes, mark: Mark | None = None) -> Iterator[Record]:
    """The records after ``seq``, whose hash is ``head``, found in unbroken order and chain. Raises: JournalBroken."""
    for record in records:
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
    """``seq``, ``epoch``: the highest acknowledged; ``head``: hash of that row, hex; ``turn`` orders the slots."""

    hub_id: str
    incarnation: int
    seq: int
    epoch: int
    head: str
    turn: int = 0


class MarkFile:
    """How far the journal must reach. One that ends earlier lost rows that were acknowledged; SQLite does not notice.

    Two slots are written in turn, so that a torn write leaves the other. Each is written right after the commit that it
    speaks of, never before: a mark ahead of its journal would refuse a healthy one. One thread writes; `sync` may come
    from another.
    """

    def __init__(self, path: str) -> None:
        """Open or make it, 0600. Raises: OSError."""
        self._descriptor = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
        if os.fstat(self._descriptor).st_size < 2 * _SLOT_BYTES:
            os.pwrite(self._descriptor, b"\n" * 2 * _SLOT_BYTES, 0)  # later writes need no space on the disk
        self._dirty = False

    def read(self) -> Mark | None:
        """The newer of the slots that are whole; None where none is."""
        raw = os.pread(self._descriptor, 2 * _SLOT_BYTES, 0)
        marks = [mark for at in (0, _SLOT_BYTES) if (mark := _parse(raw[at : at + _SLOT_BYTES]))]
        return max(marks, key=lambda mark: mark.turn, default=None)

    def write(self, mark: Mark) -> None:
        """Put ``mark`` into the slot of its turn. Survives the process at once, the machine after `sync`."""
        body = msgspec.json.encode(mark)
        slot = b"%08x " % zlib.crc32(body) + body + b"\n"
        os.pwrite(self._descriptor, slot.ljust(_SLOT_BYTES), (mark.turn % 2) * _SLOT_BYTES)
        self._dirty = True

    def sync(self) -> None:
        """To the disk, if anything changed since."""
        if self._dirty:
            self._dirty = False
            os.fsync(self._descriptor)

    def close(self) -> None:
        self.sync()
        os.close(self._descriptor)


def _parse(slot: bytes) -> Mark | None:
    checksum, _, body = slot.rstrip(b" \n\0").partition(b" ")
    try:
        if int(checksum, 16) != zlib.crc32(body):
            return None
        return msgspec.json.decode(body, type=Mark)
    except (ValueError, msgspec.MsgspecError):
        return None

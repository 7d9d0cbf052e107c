"""The two kinds of record in the hub's journal: rows of events, and snapshots of the state.

Each row's hash also covers the previous row's hash, so an altered or missing row is noticed. A snapshot holds the whole
state after one event, so the hub needs to replay only the later rows when it starts.
"""

import hashlib
from contextlib import suppress
from typing import Any

import msgspec

from synapse_hub.core import messages
from synapse_hub.core.claim import Claim
from synapse_hub.core.events import (
    KINDS,
    Event,
    ForeignEditSeen,
    KeyPinned,
    NameBound,
    ReportOwed,
    ResourceOffered,
    WorktreeRegistered,
    kind_of,
)
from synapse_hub.core.expiring_map import ExpiringMap
from synapse_hub.core.merged_versions import MergedVersion
from synapse_hub.core.names import Names
from synapse_hub.core.namespace_owners import Governed, Team
from synapse_hub.core.persistent_map import Map
from synapse_hub.core.state import State, with_claims
from synapse_hub.journal import formats

# The hash that the first row uses in place of a previous row's hash.
GENESIS = bytes(32)


class Record(msgspec.Struct, frozen=True, gc=False):
    """One row of the journal.

    Attributes:
        seq: the event's number. It keeps rising across incarnations.
        incarnation: a number that rises each time the journal is imported or repaired.
        batch: the id of the transaction that wrote the row.
        body: the event as JSON.
    """

    seq: int
    incarnation: int
    batch: str
    kind: str
    body: bytes
    hash: bytes

    def event(self) -> Event:
        """Decode the row's event. Raises: NewerFormat for an unknown kind, UnknownEvent for an invalid body."""
        kind = KINDS.get(self.kind)
        if kind is None:
            raise formats.NewerFormat(f"event {self.seq} of the journal is of the unknown kind {self.kind}")
        try:
            return msgspec.json.decode(self.body, type=kind)
        except msgspec.MsgspecError as error:
            raise UnknownEvent(f"event {self.seq} ({self.kind}) cannot be read: {error}") from None


class UnknownEvent(Exception):
    """A row that this version of the hub cannot replay."""


def seal(event: Event, seq: int, incarnation: int, batch: str, previous: bytes) -> Record:
    """Encode ``event`` as a row. ``previous`` is the hash of the row before it."""
    kind = kind_of(event)
    body = msgspec.json.encode(event)
    return Record(seq, incarnation, batch, kind, body, chain(previous, seq, incarnation, batch, kind, body))


def chain(previous: bytes, seq: int, incarnation: int, batch: str, kind: str, body: bytes) -> bytes:
    """Return a row's hash: the SHA-256 of the previous row's hash and the row's own fields."""
    head = f"{seq} {incarnation} {batch} {kind} ".encode()
    return hashlib.sha256(previous + head + body).digest()


# ---- snapshots ----


class Snapshot(msgspec.Struct, frozen=True):
    """The hub's whole state after one event.

    Attributes:
        seq: the event's number.
        head: the hash of the event's row.
        digest: the SHA-256 of ``body``.
        body: the state as JSON.
    """

    seq: int
    head: bytes
    digest: bytes
    body: bytes

    def whole(self) -> bool:
        """Return true if the body matches its digest."""
        return hashlib.sha256(self.body).digest() == self.digest

    def check_format(self) -> None:
        """Raise `NewerFormat` if a later release wrote this snapshot.

        A body that cannot be parsed raises nothing here, since `restore` reports that error.
        """
        with suppress(msgspec.MsgspecError):
            found = msgspec.json.decode(self.body, type=_FormatField).format
            formats.check(f"the journal's snapshot at event {self.seq}", found, formats.SNAPSHOT)


class _FormatField(msgspec.Struct, frozen=True):
    """The one field that a snapshot's body has in every format."""

    format: int = 1


class _Image(msgspec.Struct, frozen=True):
    """The body of a snapshot.

    Each list of ``(key, time, value)`` tuples holds the entries of an `ExpiringMap`, in insertion order.
    """

    seq: int
    last_at: float
    epoch: int
    claims: list[Claim]
    worktrees: list[WorktreeRegistered]
    answers: list[tuple[tuple[str, str, str], float, tuple[str, dict[str, Any]]]]
    denials: list[tuple[str, float, None]]
    checkpoints: list[tuple[tuple[str, str], float, Any]]
    principals: list[tuple[str, float, str]]
    mail: messages.MailImage = messages.MailImage()
    notes: list[messages.Note] = []
    offers: list[ResourceOffered] = []
    # Older snapshots lack the following fields.
    foreign_edits: list[tuple[str, float, ForeignEditSeen]] = []
    governed: dict[str, Governed] = {}
    live_names: list[NameBound] = []
    absent_names: list[tuple[str, float, NameBound]] = []
    keys: list[tuple[str, float, KeyPinned]] = []
    owed: list[tuple[int, float, ReportOwed]] = []
    failed_runs: list[tuple[tuple[str, str], float, None]] = []
    versions: list[tuple[tuple[str, str, str], float, MergedVersion]] = []
    format: int = formats.SNAPSHOT


def capture(state: State, head: bytes) -> Snapshot:
    """Encode ``state`` as a snapshot. ``head`` is the hash of the last row that the state includes.

    The state is immutable, so this may run in parallel with the thread that appends events.
    """
    image = _Image(
        state.seq,
        state.last_at,
        state.epoch,
        list(state.claims.values()),
        list(state.worktrees.values()),
        list(state.answers.items()),
        list(state.denials.items()),
        list(state.checkpoints.items()),
        list(state.principals.items()),
        messages.image(state.mail),
        list(state.board.notes),
        list(state.board.offers),
        list(state.foreign_edits.items()),
        dict(state.team.governed),
        list(state.names.live.values()),
        list(state.names.absent.items()),
        list(state.names.keys.items()),
        list(state.team.reports.items()),
        list(state.failed_runs.items()),
        list(state.team.versions.items()),
    )
    body = msgspec.json.encode(image)
    return Snapshot(state.seq, head, hashlib.sha256(body).digest(), body)


def restore(snapshot: Snapshot) -> State:
    """Decode the state in ``snapshot``. Raises: NewerFormat; msgspec.MsgspecError, if the body is invalid."""
    snapshot.check_format()
    image = msgspec.json.decode(snapshot.body, type=_Image)
    state = State(
        seq=image.seq,
        last_at=image.last_at,
        epoch=image.epoch,
        worktrees=Map({entry.worktree: entry for entry in image.worktrees}),
        answers=ExpiringMap.of(image.answers),
        denials=ExpiringMap.of(image.denials),
        checkpoints=ExpiringMap.of(image.checkpoints),
        failed_runs=ExpiringMap.of(image.failed_runs),
        principals=ExpiringMap.of(image.principals),
        mail=messages.restored(image.mail),
        board=messages.restored_board(image.notes, image.offers),
        foreign_edits=ExpiringMap.of(image.foreign_edits),
        team=Team(Map(image.governed), ExpiringMap.of(image.owed), ExpiringMap.of(image.versions)),
        names=Names(
            Map({bound.agent: bound for bound in image.live_names}),
            ExpiringMap.of(image.absent_names),
            ExpiringMap.of(image.keys),
        ),
    )
    return with_claims(state, image.claims)

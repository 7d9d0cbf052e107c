"""Let whoever records next know that `recover` is writing a file, so that this is not taken for an edit or a loss."""

from __future__ import annotations

import os
from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import Store, Stored
from synapse_git.history.storage.versions import Version, matches

_KIND = "recovery"
_ENTRIES = "recovered entries"


class PendingRecovery(NamedTuple):
    """The file at the absolute path ``full`` is about to get ``blob``, or to be deleted if that is ''.

    ``entries``: the ids of the changes that this reverses. There are none if it replaces the whole file.
    """

    full: str
    blob: str
    entries: tuple[int, ...]

    @classmethod
    def of(cls, version: Version) -> PendingRecovery:
        return cls(version.full, version.copy.blob, tuple(step.id for step in version.steps))


def announce(store: Store, versions: Iterable[Version]) -> None:
    """These are about to be written. One with steps reverses the loss that those made."""
    save(store, map(PendingRecovery.of, versions))


def save(store: Store, files: Iterable[PendingRecovery]) -> None:
    with store.transaction():
        for file in files:
            store.put_fact(_KIND, _key(file.full), file.blob.encode())
            store.put_fact(_ENTRIES, _key(file.full), b" ".join(b"%d" % entry for entry in file.entries))


def withdraw(store: Store) -> None:
    """All that was announced is recorded by now."""
    store.delete_facts(_KIND)
    store.delete_facts(_ENTRIES)


def is_announced(store: Store, full: str, reading: Reading) -> bool:
    blob = store.fact(_KIND, _key(full))
    if blob is None or bool(blob) != bool(reading.mode):
        return False
    if reading.raw is None:  # deleted, or not read by the recorder
        return not reading.mode or matches(Copy(reading.mode, reading.size, blob.decode()), full)
    return blob_id(reading.raw) == blob.decode()


def reverses_a_loss(store: Store, full: str) -> bool:
    return bool(store.fact(_ENTRIES, _key(full)))


def reversed_entries(store: Store, full: str, reading: Reading) -> list[Stored]:
    """The entries of the loss that this content was announced to reverse, oldest first."""
    if not is_announced(store, full, reading):
        return []
    numbers = (store.fact(_ENTRIES, _key(full)) or b"").split()
    entries = (store.entry(store.decode(int, number)) for number in numbers)
    return [stored for stored in entries if stored and stored.status]


def _key(full: str) -> str:
    """SQLite's text cannot hold a name that is not UTF-8."""
    return os.fsencode(full).hex()

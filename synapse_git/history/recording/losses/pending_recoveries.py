"""Announce which files the `recover` command is about to write.

Another process may be the one that records those writes. Without the announcement, it would take them for ordinary
edits or for new losses. Announcements are kept in the history's store.
"""

import os
from collections.abc import Iterable
from typing import NamedTuple

from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import Store, Stored
from synapse_git.history.storage.versions import Version, matches

# The two kinds of stored facts about a file: the id of the announced content, and the ids of the reversed entries.
_KIND = "recovery"
_ENTRIES = "recovered entries"


class PendingRecovery(NamedTuple):
    """A write that `recover` is about to make.

    Attributes:
        full: the file's absolute path.
        blob: the id of the new content, or '' if the file will be deleted.
        entries: the ids of the history entries that the write reverses. Empty if it replaces the whole file.
    """

    full: str
    blob: str
    entries: tuple[int, ...]

    @classmethod
    def of(cls, version: Version) -> PendingRecovery:
        return cls(version.full, version.copy.blob, tuple(step.id for step in version.steps))


def announce(store: Store, versions: Iterable[Version]) -> None:
    """Record that these versions are about to be written. A version's ``steps`` are the entries that it reverses."""
    save(store, map(PendingRecovery.of, versions))


def save(store: Store, files: Iterable[PendingRecovery]) -> None:
    with store.transaction():
        for file in files:
            store.put_fact(_KIND, _key(file.full), file.blob.encode())
            store.put_fact(_ENTRIES, _key(file.full), b" ".join(b"%d" % entry for entry in file.entries))


def withdraw(store: Store) -> None:
    """Delete all announcements. Call this once the announced writes have been recorded."""
    store.delete_facts(_KIND)
    store.delete_facts(_ENTRIES)


def is_announced(store: Store, full: str, reading: Reading) -> bool:
    """Return true if the file now has the content that was announced for it."""
    blob = store.fact(_KIND, _key(full))
    # An empty ``blob`` announces a deletion, and a missing file has mode 0. The two must agree.
    if blob is None or bool(blob) != bool(reading.mode):
        return False
    if reading.raw is None:  # deleted, or not read by the recorder
        return not reading.mode or matches(Copy(reading.mode, reading.size, blob.decode()), full)
    return blob_id(reading.raw) == blob.decode()


def reverses_a_loss(store: Store, full: str) -> bool:
    """Return true if the announced write reverses particular entries, rather than replacing the whole file."""
    return bool(store.fact(_ENTRIES, _key(full)))


def reversed_entries(store: Store, full: str, reading: Reading) -> list[Stored]:
    """Return the open entries of the loss that the file's content was announced to reverse, oldest first."""
    if not is_announced(store, full, reading):
        return []
    numbers = (store.fact(_ENTRIES, _key(full)) or b"").split()
    entries = (store.entry(store.decode(int, number)) for number in numbers)
    # An entry is open, and its ``status`` is truthy, while what it removed has not come back.
    return [stored for stored in entries if stored and stored.status]


def _key(full: str) -> str:
    """Encode the path as hex, because SQLite's text type cannot hold a name that is not UTF-8."""
    return os.fsencode(full).hex()

"""Let whoever records next know that `recover` is reversing a loss, so that this is not taken for a new one."""

from __future__ import annotations

import os
from collections.abc import Iterable

from synapse_git.history.recording.reading import Reading
from synapse_git.history.storage.blobs import blob_id
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version

_KIND = "recovery"


def announce(store: Store, versions: Iterable[Version]) -> None:
    """These are about to replace exactly what their losses left."""
    with store.transaction():
        for version in versions:
            store.put_fact(_KIND, _key(version.full), version.copy.blob.encode())


def withdraw(store: Store) -> None:
    """All that was announced is recorded by now."""
    store.delete_facts(_KIND)


def is_announced(store: Store, full: str, reading: Reading) -> bool:
    blob = store.fact(_KIND, _key(full))
    if blob is None or bool(blob) != bool(reading.mode):
        return False
    return reading.raw is None or blob_id(reading.raw) == blob.decode()


def _key(full: str) -> str:
    """SQLite's text cannot hold a name that is not UTF-8."""
    return os.fsencode(full).hex()

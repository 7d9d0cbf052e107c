"""A journal's store that fails on demand, and the wait for the writer's recovery."""

from __future__ import annotations

import threading
from collections.abc import Sequence

from synapse_hub.core.commands import ProbeJournal
from synapse_hub.journal.rows_and_snapshots import Record
from synapse_hub.journal.sqlite_store import SqliteStore, StoreError
from synapse_hub.writer import Hub


class FailingStore(SqliteStore):
    """Raises at the next append: before the rows are written, or after they are committed."""

    fail = ""

    def append(self, records: Sequence[Record]) -> None:
        how, FailingStore.fail = FailingStore.fail, ""
        if how == "after":
            super().append(records)
        if how:
            raise StoreError("injected")
        super().append(records)


def wait_until_granting(hub: Hub) -> ProbeJournal:
    """The writer recovers right after it answered, so the next command finds it granting again."""
    pause = threading.Event()
    for _ in range(500):
        if hub.granting:
            break
        pause.wait(0.01)
    return ProbeJournal()

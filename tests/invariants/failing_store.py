"""A journal store that fails on demand, and a helper that waits for the hub's writer to recover."""

import threading
from collections.abc import Sequence

from synapse_hub.core.commands import ProbeJournal
from synapse_hub.journal.rows_and_snapshots import Record
from synapse_hub.journal.sqlite_store import SqliteStore, StoreError
from synapse_hub.writer import Hub


class FailingStore(SqliteStore):
    """A store whose next append raises if ``fail`` is set.

    With "after", it raises after the rows are committed. With any other value, it raises before they are written.
    """

    fail = ""

    def append(self, records: Sequence[Record]) -> None:
        how, FailingStore.fail = FailingStore.fail, ""
        if how == "after":
            super().append(records)
        if how:
            raise StoreError("injected")
        super().append(records)


def wait_until_granting(hub: Hub) -> ProbeJournal:
    """Wait up to five seconds for the writer to recover, and return a command that probes the journal.

    The writer recovers just after it has answered the failed command.
    """
    pause = threading.Event()
    for _ in range(500):
        if hub.granting:
            break
        pause.wait(0.01)
    return ProbeJournal()

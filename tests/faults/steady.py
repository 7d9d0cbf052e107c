"""A workload for the power-cut tests: make claims one after another on a hub that has no server.

Run it as ``python -m tests.faults.steady DIRECTORY FIRST COUNT``, so that its disk writes can be logged. Each answer is
printed as soon as it arrives. The process exits without closing the journal, as in a power cut.
"""

import json
import os
import sys
from collections.abc import Sequence

from synapse_hub.core.commands import Keyed, TakeClaim
from synapse_hub.core.refusals import Decided
from synapse_hub.journal.journal import Journal
from synapse_hub.journal.sqlite_store import SqliteStore
from synapse_hub.writer import Hub

_TASKS = 6
_SYNC_MARK_EVERY = 4
# Small, so that a short log shows checkpoints and a WAL that starts again.
_CHECKPOINT_PAGES = 24


class Steps:
    """A clock that advances by one second each time it is read, so that every run is the same."""

    def __init__(self) -> None:
        self._at = 1_800_000_000.0

    def now(self) -> float:
        self._at += 1.0
        return self._at


def open_store(path: str) -> SqliteStore:
    store = SqliteStore(path)
    store._connection.execute(f"PRAGMA wal_autocheckpoint={_CHECKPOINT_PAGES}")
    return store


def main(arguments: Sequence[str]) -> int:
    directory, first, count = arguments[0], int(arguments[1]), int(arguments[2])
    journal = Journal(directory, open_store)
    hub = Hub(journal, Steps(), state=journal.replay())
    hub.start()
    for number in range(first, first + count):
        task = f"t{number % _TASKS}"
        command = TakeClaim(
            agent="ana", principal="uid:1", namespace="", task_id=task, worktree="wt:1", paths=(f"d/{number}",)
        )
        sent = Keyed(sender="ana", verb="claim", key=f"k{number}", digest="d", command=command)
        outcome = hub.transact(sent).outcome
        assert isinstance(outcome, Decided)
        os.write(1, json.dumps([f"k{number}", outcome.answer["epoch"]]).encode() + b"\n")
        if number % _SYNC_MARK_EVERY == 0:
            journal.sync_mark()
    os._exit(0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""A hub in this process, on a real journal, with a clock that the test turns."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from synapse_hub.clock import LeaseClock, boot_seconds
from synapse_hub.core.commands import Command, Keyed, ProbeJournal, ReleaseClaim, TakeClaim, TaskCommand
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.journal.journal import Journal
from synapse_hub.journal.sqlite_store import SqliteStore
from synapse_hub.writer import Hub


class FakeClock:
    """Stands still until it is turned. Unix seconds."""

    def __init__(self, at: float = 1_000_000.0) -> None:
        self.at = at

    def now(self) -> float:
        return self.at


class DatabaseClock(LeaseClock):
    """As a clock that hubs share, which a test turns."""

    def __init__(self, clock: FakeClock) -> None:
        self._turned = clock

    def now(self) -> float:
        return self._turned.now()

    def set_offset(self, offset: float) -> None:
        self._turned.at = offset + boot_seconds()


def open_journal(
    directory: Path, clock: FakeClock, open_store: Callable[[str], SqliteStore] = SqliteStore, database: str = ""
) -> Journal:
    """The one in ``directory``; with the address of a ``database`` a copy of that which is there."""
    if not database:
        return Journal(str(directory), open_store)
    from synapse_hub.journal.postgres_store import PostgresStore

    odd = (open_store,) if isinstance(open_store, type) and open_store is not SqliteStore else ()
    kind: Any = type("Shared", (*odd, PostgresStore), {})
    return Journal(str(directory), lambda path: kind(path, database, directory.name, DatabaseClock(clock)), shared=True)


class Rig:
    """A started hub over a directory."""

    def __init__(
        self,
        directory: Path,
        clock: FakeClock,
        open_store: Callable[[str], SqliteStore] = SqliteStore,
        database: str = "",
    ) -> None:
        self.clock = clock
        self.journal = open_journal(directory, clock, open_store, database)
        self.hub = Hub(self.journal, clock, state=self.journal.replay())
        self.hub.start()

    def do(self, command: Command) -> Outcome:
        return self.hub.transact(command).outcome

    def answer(self, command: Command) -> dict[str, Any]:
        outcome = self.do(command)
        assert isinstance(outcome, Decided), outcome
        return outcome.answer

    def reason(self, command: Command) -> str:
        outcome = self.do(command)
        assert isinstance(outcome, Refusal), outcome
        return outcome.reason


@contextmanager
def running(
    directory: Path,
    clock: FakeClock | None = None,
    open_store: Callable[[str], SqliteStore] = SqliteStore,
    database: str = "",
) -> Iterator[Rig]:
    """A hub over ``directory``, or over a ``database`` with a copy there, until the block ends."""
    rig = Rig(directory, clock or FakeClock(), open_store, database)
    try:
        if database:
            # A last sign of life of the hub before may get in between. Then it leads at its next try.
            assert any(isinstance(rig.do(ProbeJournal()), Decided) for _ in range(5))
        yield rig
    finally:
        rig.hub.stop()


def take(task_id: str = "t1", agent: str = "ana", paths: tuple[str, ...] | None = ("src",), **more: Any) -> TakeClaim:
    """A claim with the usual defaults."""
    fields: dict[str, Any] = {"principal": "uid:1", "namespace": "", "worktree": "wt:1", "ttl_s": 3600.0} | more
    return TakeClaim(agent=agent, task_id=task_id, paths=paths, **fields)


def give(task_id: str = "t1", agent: str = "ana", epoch: int | None = None) -> ReleaseClaim:
    """A release with the usual defaults."""
    return ReleaseClaim(agent=agent, namespace="", task_id=task_id, epoch=epoch)


def keyed(command: TaskCommand, key: str = "k", digest: str = "d") -> Keyed:
    """``command`` with an idempotency key."""
    verb = type(command).__name__
    return Keyed(sender=f"uid:1/{command.agent}", verb=verb, key=key, digest=digest, command=command)

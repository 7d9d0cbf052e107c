"""Run a hub inside the test's process, with a real journal and a clock that the test sets."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from synapse_hub.clock import Anchor, LeaseClock, boot_seconds
from synapse_hub.core.commands import Command, Keyed, ProbeJournal, ReleaseClaim, TakeClaim, TaskCommand
from synapse_hub.core.refusals import Decided, Outcome, Refusal
from synapse_hub.journal.journal import Journal
from synapse_hub.journal.sqlite_store import SqliteStore
from synapse_hub.writer import Hub
lazy from synapse_hub.journal.postgres_store import PostgresStore


class FakeClock:
    """A clock in Unix seconds that stands still until the test changes ``at``."""

    def __init__(self, at: float = 1_000_000.0) -> None:
        self.at = at

    def now(self) -> float:
        return self.at


class DatabaseClock(LeaseClock):
    """A stand-in for the database clock that hubs share. It reads and sets a ``FakeClock``."""

    def __init__(self, clock: FakeClock) -> None:
        super().__init__(Anchor("", 0.0, 0.0))
        self._turned = clock

    def now(self) -> float:
        return self._turned.now()

    def set_offset(self, offset: float) -> None:
        self._turned.at = offset + boot_seconds()


def open_journal(
    directory: Path, clock: FakeClock, open_store: Callable[[str], SqliteStore] = SqliteStore, database: str = ""
) -> Journal:
    """Open the journal in ``directory``.

    If ``database`` is a PostgreSQL address, the journal is stored there, and ``directory`` has a local copy.
    """
    if not database:
        return Journal(str(directory), open_store)
    mixins = (open_store,) if isinstance(open_store, type) and open_store is not SqliteStore else ()
    store_class: Any = type("Shared", (*mixins, PostgresStore), {})
    return Journal(
        str(directory), lambda path: store_class(path, database, directory.name, DatabaseClock(clock)), shared=True
    )


class Rig:
    """A started hub with its journal and clock, and shortcuts that send commands to it."""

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
        """Run ``command`` and return its outcome."""
        return self.hub.transact(command).outcome

    def answer(self, command: Command) -> dict[str, Any]:
        """Run ``command``, assert that it is accepted, and return its answer."""
        outcome = self.do(command)
        assert isinstance(outcome, Decided), outcome
        return outcome.answer

    def reason(self, command: Command) -> str:
        """Run ``command``, assert that it is refused, and return the reason."""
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
    """Run a hub until the block ends. See ``open_journal`` for ``directory`` and ``database``."""
    rig = Rig(directory, clock or FakeClock(), open_store, database)
    try:
        if database:
            # The previous hub's last heartbeat may arrive in between. This hub then becomes the leader on its next try.
            assert any(isinstance(rig.do(ProbeJournal()), Decided) for _ in range(5))
        yield rig
    finally:
        rig.hub.stop()


def take(task_id: str = "t1", agent: str = "ana", paths: tuple[str, ...] | None = ("src",), **more: Any) -> TakeClaim:
    """Build a ``TakeClaim`` command with the usual defaults."""
    fields: dict[str, Any] = {"principal": "uid:1", "namespace": "", "worktree": "wt:1", "ttl_s": 3600.0} | more
    return TakeClaim(agent=agent, task_id=task_id, paths=paths, **fields)


def give(task_id: str = "t1", agent: str = "ana", epoch: int | None = None) -> ReleaseClaim:
    """Build a ``ReleaseClaim`` command with the usual defaults."""
    return ReleaseClaim(agent=agent, namespace="", task_id=task_id, epoch=epoch)


def keyed(command: TaskCommand, key: str = "k", digest: str = "d") -> Keyed:
    """Wrap ``command`` with an idempotency key."""
    verb = type(command).__name__
    return Keyed(sender=f"uid:1/{command.agent}", verb=verb, key=key, digest=digest, command=command)

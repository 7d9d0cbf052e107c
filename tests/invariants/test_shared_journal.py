"""Hubs that share a journal in PostgreSQL: one leads, and a standby that takes over has the leader's full state."""

import threading
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest

from synapse_hub.journal import export_and_repair, journal
from tests.hub.services import FakeClock, Rig, give, keyed, running, take
from tests.support.waiting import until

postgres_store = pytest.importorskip("synapse_hub.journal.postgres_store", exc_type=ImportError)


@contextmanager
def standby(directory: Path, database: str, clock: FakeClock | None = None) -> Iterator[Rig]:
    """Run a hub as a standby, while another hub leads."""
    directory.mkdir(exist_ok=True)
    rig = Rig(directory, clock or FakeClock(), database=database)
    try:
        assert rig.reason(take("early")) == "JOURNAL_UNAVAILABLE"
        yield rig
    finally:
        rig.hub.stop()


def until_it_grants(rig: Rig, most_s: float = 30.0) -> float:
    """Wait until the hub grants claims, and return how many seconds that took."""
    began = time.monotonic()
    until(lambda: rig.hub.granting, most_s)
    return time.monotonic() - began


def silence(store, monkeypatch):
    """Stop the leader's heartbeats without its noticing, as if it were frozen. Also shorten a standby's wait."""
    monkeypatch.setattr(type(store), "leads", True)
    store._term = -2
    monkeypatch.setattr(postgres_store, "LEASE_S", 0.6)


def test_a_journal_moves_into_a_database_and_back(tmp_path: Path, database: str) -> None:
    """Opening the journal with or without the database is enough. Claims, keys and epochs are carried over."""
    with running(tmp_path) as rig:
        first = rig.answer(keyed(take("t1")))
    with running(tmp_path, database=database) as rig:
        assert rig.answer(keyed(take("t1"))) == {**first, "replayed": True}
        second = rig.answer(take("t2", paths=("docs",)))
        before = rig.hub.state
    with running(tmp_path) as rig:
        assert rig.hub.state == before
        assert rig.answer(take("t3", paths=("x",)))["epoch"] > second["epoch"] > first["epoch"]


def test_a_leader_that_stops_is_replaced_at_once(tmp_path: Path, database: str) -> None:
    """The standby has all of the leader's state. Until the takeover, its refusals name the leader."""
    a, b = tmp_path / "a", tmp_path / "b"
    a.mkdir()
    with running(a, database=database) as first, standby(b, database) as second:
        claim = first.answer(keyed(take("t1")))
        assert "a leads" in second.hub.unavailable.detail
        assert second.hub.behind
        first.hub.stop()
        assert until_it_grants(second) < postgres_store.LEASE_S / 2
        assert second.hub.hub_id == first.hub.hub_id
        assert second.reason(take("t2", "ben")) == "SCOPE_CONFLICT"
        assert second.answer(keyed(take("t1"))) == {**claim, "replayed": True}
        assert second.answer(take("t3", paths=("docs",)))["epoch"] == claim["epoch"] + 1


def test_a_silent_leader_is_replaced_and_its_appends_are_refused(
    tmp_path: Path, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The old leader still believes that it leads. It must catch up with the new leader's grants, and stand by."""
    a, b = tmp_path / "a", tmp_path / "b"
    a.mkdir()
    with running(a, database=database) as first, standby(b, database) as second:
        store: Any = first.journal._store
        term = store._term
        silence(store, monkeypatch)
        until_it_grants(second)
        assert second.answer(take("t1", "ben"))["owner"] == "ben"
        store._term = term
        store._until = float("inf")
        monkeypatch.undo()
        assert first.reason(take("t2", "ana")) == "JOURNAL_UNAVAILABLE"
        assert first.hub.behind
        second.answer(give("t1", "ben"))
        second.hub.stop()
        until_it_grants(first)
        assert first.answer(take("t2", "ana"))["epoch"] == 2


def test_a_leader_that_stalls_in_a_transaction_does_not_block_the_takeover(tmp_path, database, monkeypatch):
    """It stalls at the end of a snapshot upload, with its row locked. The server rolls the upload back."""
    stalled, resumed = threading.Event(), threading.Event()
    run = postgres_store.Database.run

    def stalling(self, statement, *values):
        result = run(self, statement, *values)
        if threading.current_thread().name == "upload" and "FOR KEY SHARE" in statement:
            stalled.set()
            resumed.wait()
        return result

    monkeypatch.setattr(postgres_store.Database, "run", stalling)
    monkeypatch.setattr(journal, "SNAPSHOT_EVERY", 1)
    a, b = tmp_path / "a", tmp_path / "b"
    a.mkdir()
    with running(a, database=database) as first, standby(b, database) as second:
        try:
            first.answer(take("t1"))
            assert stalled.wait(10)
            silence(first.journal._store, monkeypatch)
            until_it_grants(second)
            assert [task for _, task in second.hub.state.claims] == ["t1"]
        finally:
            resumed.set()


def test_a_new_hub_gets_compacted_state_from_a_snapshot(
    tmp_path: Path, database: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first rows have been deleted, so only the snapshot in the database has their effects."""
    monkeypatch.setattr(journal, "SNAPSHOT_EVERY", 40)
    monkeypatch.setattr(journal, "KEPT_EVENTS", 20)
    a, b = tmp_path / "a", tmp_path / "b"
    a.mkdir()
    b.mkdir()
    with running(a, database=database) as first:
        first.answer(take("old"))
        for number in range(200):
            first.answer(take("t", paths=(f"d{number}",)))

        def is_compacted() -> bool:
            first.answer(take("t", paths=("d",)))
            return rows(database)[0] > 1

        until(is_compacted)
        before = first.hub.state
    assert rows(database)[0] > 1
    with running(b, database=database) as second:
        assert (second.hub.state.claims, second.hub.state.epoch) == (before.claims, before.epoch)


def rows(database: str) -> list[int]:
    """Return the sequence numbers of the events in the database."""
    with closing(postgres_store.Database(database)) as connection:
        return [seq for (seq,) in connection.run("SELECT seq FROM synapse_events ORDER BY seq")]


def test_a_hub_restores_events_that_the_database_has_lost(tmp_path: Path, database: str) -> None:
    """This can happen when a database replica that lacks the latest claims is promoted."""
    with running(tmp_path, database=database) as rig:
        for number in range(5):
            rig.answer(take(f"t{number}", paths=(f"d{number}",)))
        before = rig.hub.state
    with closing(postgres_store.Database(database)) as connection:
        connection.run("DELETE FROM synapse_events WHERE seq > 3")
    with running(tmp_path, database=database) as rig:
        assert rig.hub.state == before
    assert rows(database) == [1, 2, 3, 4, 5]


def test_an_import_applies_to_all_hubs(tmp_path: Path, database: str) -> None:
    """If one hub goes back to a backup, the others follow, even if they had acknowledged later events."""
    a, b = tmp_path / "a", tmp_path / "b"
    a.mkdir()
    b.mkdir()
    with running(a, FakeClock(time.time()), database=database) as first:
        first.answer(take("t1"))
    export_and_repair.export(str(a), str(tmp_path / "backup"))
    with running(b, FakeClock(time.time()), database=database) as second:
        latest = second.answer(take("t2", paths=("docs",)))["epoch"]
    export_and_repair.import_journal(str(a), str(tmp_path / "backup"))
    with running(a, FakeClock(time.time()), database=database) as first:
        assert [key for _, key in first.hub.state.claims] == ["t1"]
        assert first.answer(take("t3", paths=("x",)))["epoch"] > latest
    with running(b, FakeClock(time.time()), database=database) as second:
        assert sorted(key for _, key in second.hub.state.claims) == ["t1", "t3"]

"""A damaged history is set aside wherever the damage shows. Checkpoints never overlap another writer."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.history.recording.calls import Calls
from synapse_git.history.storage import damage, location, upkeep
from synapse_git.history.storage.store import HistoryDamaged, HistoryError, Store
from tests.history.grown import grow
from tests.history.in_process import copies, store_of
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

PAGE_BYTES = 4096


def overwrite_table(folder, table):
    """Fill the root page of a table with garbage, as a failing disk might. Nobody may have the database open."""
    path = f"{folder}/{location.DATABASE}"
    with closing(sqlite3.connect(path)) as db:
        (page,) = db.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (table,)).fetchone()
    with open(path, "r+b") as file:
        file.seek((page - 1) * PAGE_BYTES)
        file.write(b"\xff" * PAGE_BYTES)


@pytest.fixture
def folder(tmp_path):
    with closing(Store(str(tmp_path / "history"))) as store:
        grow(store, store.worktree("/repo").id, 20, "a")
        store.blobs.put(b"a copy\n")
    return store.folder


@pytest.mark.parametrize(
    ("statement", "read"),
    [
        ("UPDATE entries SET entry = x'c1'", Store.entries),
        ("UPDATE entries SET entry = 7", Store.entries),
        ("UPDATE worktrees SET head = CAST(x'ff' AS TEXT)", Store.worktrees),
        ("INSERT INTO facts VALUES ('call', 'ana 1', 0, x'c1')", Calls),
    ],
)
def test_a_value_that_cannot_be_decoded_is_damage(folder, statement, read):
    with closing(Store(folder)) as store:
        store._execute(statement)
        with pytest.raises(HistoryDamaged), store.transaction():
            read(store)
    with closing(Store(folder)) as store:
        assert store.entries() == [] and damage.set_aside_at(folder)


def test_a_second_connection_does_not_set_the_new_history_aside(folder):
    overwrite_table(folder, "entries")
    with closing(Store(folder)) as first, closing(Store(folder)) as second:
        with pytest.raises(HistoryDamaged):
            first.entries()
        new = Store(folder)
        new.put_fact("kind", "key", b"new")
        assert second.is_detached() and not new.is_detached()
        with pytest.raises(HistoryDamaged):
            second.entries()
    with closing(new), closing(Store(folder)) as later:
        assert later.fact("kind", "key") == b"new"


def test_a_set_aside_history_keeps_its_copies_until_it_expires(folder):
    overwrite_table(folder, "periods")
    with closing(Store(folder)) as store, pytest.raises(HistoryDamaged):
        store.verify()
    expiry = damage.set_aside_at(folder) + HISTORY_RETENTION_SECONDS
    with closing(Store(folder)) as store:
        upkeep.thin(store, expiry - 60)
        assert len([*Path(folder, location.DAMAGED_OBJECTS).glob("*/*")]) == 1 and not upkeep.is_empty(store)
        upkeep.thin(store, expiry + 60)
        assert [name for name in os.listdir(folder) if "damaged" in name] == [] and upkeep.is_empty(store)


def test_a_running_hub_continues_in_a_new_history_and_doctor_reports_it(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    session = SimulatedAgent.started(box, route=OwnProcess, batches=False)
    try:
        box.write("src/b.py", "the person's\n")
        session.append("src/a.py")
        with store_of(box.env, repo) as store:
            store._execute("UPDATE files SET state = x'c1'")
        assert session.run("git checkout src/b.py", check=False).status != 0
        assert "src/b.py" in session.run("git checkout src/b.py", check=False).question
        session.append("notes", "later")
        assert "later" in box.done("synapse-git", "diff", "claude-1")
    finally:
        session.exit()
    assert copies(box.env, repo)["src/b.py"] == b"the person's\n"
    assert "the edit history was damaged" in box.synapse("status").text
    (wrong,) = (finding for finding in box.synapse("doctor", "--json").json()["findings"] if finding["ok"] is False)
    box.done("sh", "-c", wrong["fix"].rpartition(": ")[2])
    assert "the edit histories take" in box.done("synapse-git", "doctor")


def test_doctor_finds_damage_that_no_query_has_hit(box, place):
    overwrite_table(location.folder(box.env, str(place / ".git")), "periods")
    ended = box.synapse("doctor")
    assert ended.code == 1 and "was set aside" in ended.out


@pytest.mark.parametrize("statement", ["PRAGMA wal_checkpoint(PASSIVE)", "DELETE FROM periods"])
def test_no_checkpoint_or_write_overlaps_another_connections_write(folder, monkeypatch, statement):
    """SQLite alone would allow the checkpoint."""
    monkeypatch.setattr("synapse_git.history.storage.database._LOCK_TIMEOUT_S", 0.0)
    with closing(Store(folder)) as writer, closing(Store(folder)) as other:
        with writer.transaction():
            assert len(other.entries()) == 20
            with pytest.raises(HistoryError, match="locked"):
                other._execute(statement)
        other._execute(statement)

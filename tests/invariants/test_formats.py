"""Data that a later release has stored: unknown fields are ignored, and a newer format is refused untouched."""

import hashlib
import json
import shutil
import sqlite3
from contextlib import closing

import msgspec
import pytest

from synapse_hub.journal import export_and_repair
from synapse_hub.journal.export_and_repair import ArchiveError
from synapse_hub.journal.journal import Journal, JournalBroken
from synapse_hub.journal.rows_and_snapshots import Record, Snapshot, capture, chain
from synapse_hub.journal.sqlite_store import SqliteStore
from synapse_hub.service.overrides import ingest
from tests.hub.services import FakeClock, running, take

NEWER = "newer synapse-git.*Upgrade"


@pytest.fixture
def home(tmp_path):
    """A state directory whose journal has a claim on the task `login`. Its export is `backup`, beside it."""
    directory = tmp_path / "home"
    directory.mkdir()
    with running(directory, FakeClock()) as rig:
        rig.answer(take("login", "ana", ("src",)))
    export_and_repair.export(str(directory), str(tmp_path / "backup"))
    return directory


def replayed(directory):
    with closing(Journal(str(directory))) as journal:
        return journal.replay(), journal.head


def execute(path, script):
    with closing(sqlite3.connect(path)) as connection:
        connection.executescript(script)


def add_snapshot(directory, edit):
    snapshot = capture(*replayed(directory))
    image = json.loads(snapshot.body)
    edit(image)
    body = json.dumps(image).encode()
    with closing(SqliteStore(str(directory / "journal.db"))) as store:
        store.save_snapshot(Snapshot(snapshot.seq, snapshot.head, hashlib.sha256(body).digest(), body))


def add_row(directory, kind, **fields):
    state, head = replayed(directory)
    row = (state.seq + 1, 1, "batch", kind, msgspec.json.encode({"kind": kind, "at": state.last_at, **fields}))
    with closing(SqliteStore(str(directory / "journal.db"))) as store:
        store.append([Record(*row, chain(head, *row))])


def newer_file(directory):
    execute(directory / "journal.db", "PRAGMA journal_mode=DELETE; PRAGMA user_version=2")


def newer_file_of_a_killed_hub(directory):
    """Set the newer version only in the WAL, as a hub that was killed would leave it."""
    with closing(sqlite3.connect(directory / "journal.db")) as connection:
        connection.execute("PRAGMA user_version=2")
        shutil.copytree(directory, directory.with_name("killed"))
    shutil.rmtree(directory)
    directory.with_name("killed").rename(directory)


def newer_snapshot(directory):
    add_snapshot(directory, lambda image: image.update(format=2, claims="of another shape"))


def newer_row(directory):
    add_row(directory, "invented_later")


def contents(directory):
    """Return the bytes of each file, except for empty files and SQLite's WAL index, which hold no data."""
    files = [file for file in directory.rglob("*") if not file.name.endswith("-shm") and file.stat().st_size]
    return {file: file.read_bytes() for file in files}


@pytest.mark.parametrize("upgrade", [newer_file, newer_file_of_a_killed_hub, newer_snapshot, newer_row])
def test_a_newer_journal_is_neither_read_nor_repaired(home, upgrade):
    upgrade(home)
    before = contents(home)
    with pytest.raises(JournalBroken, match=NEWER):
        replayed(home)
    found = export_and_repair.verify(str(home))
    assert not found["ok"] and "newer synapse-git" in found["detail"]
    with pytest.raises(ArchiveError, match=NEWER):
        export_and_repair.export(str(home), str(home / "out"))
    for source in ("", str(home.parent / "backup")):
        with pytest.raises(ArchiveError, match=NEWER):
            export_and_repair.import_journal(str(home), source)
    assert contents(home) == before


def test_a_newer_export_is_not_imported(home, tmp_path):
    execute(tmp_path / "backup", "PRAGMA user_version=2")
    (tmp_path / "lines").write_text('{"synapse_git_journal": 2}\nanything\n')
    before = contents(home), (tmp_path / "backup").read_bytes()
    for name in ("backup", "lines"):
        with pytest.raises(ArchiveError, match=NEWER):
            export_and_repair.import_journal(str(home), str(tmp_path / name))
    assert (contents(home), (tmp_path / "backup").read_bytes()) == before


def test_unknown_fields_columns_and_tables_are_ignored(home, tmp_path):
    def extend(image):
        del image["format"]  # as in the first releases
        image["later"] = image["claims"][0]["later"] = [1]

    columns = [f"ALTER TABLE {table} ADD later TEXT;" for table in ("events", "history", "snapshots", "probe")]
    execute(home / "journal.db", "".join(columns) + "CREATE TABLE later (x)")
    add_snapshot(home, extend)
    add_row(home, "note_added", agent="ana", namespace="", task_id="", text="hello", later=1)
    with closing(Journal(str(home))) as journal:
        journal.probe()
    export_and_repair.export(str(home), str(tmp_path / "out"))
    execute(tmp_path / "out", "UPDATE exported SET mark = json_set(mark, '$.later', 1)")
    (tmp_path / "other").mkdir()
    export_and_repair.import_journal(str(tmp_path / "other"), str(tmp_path / "out"))
    for directory in (home, tmp_path / "other"):
        state, _ = replayed(directory)
        assert [claim.task_id for claim in state.claims.values()] == ["login"]
        assert state.board.notes[0].added.text == "hello"


def test_a_newer_spooled_override_waits_for_a_newer_hub(tmp_path):
    spool = tmp_path / "overrides"
    spool.mkdir()
    override = {"agent": "ana", "paths": ["src"], "reason_text": "outage", "later": 1}
    (spool / "1.json").write_text(json.dumps(override | {"format": 2}))
    (spool / "2.json").write_text(json.dumps(override))
    with running(tmp_path, FakeClock()) as rig:
        ingest(str(spool), rig.hub.transact)
    assert [file.name for file in spool.iterdir()] == ["1.json"]


def test_the_user_is_told_to_upgrade(box):
    box.done("synapse-git", "hub", "start")
    box.stop_hub()
    newer_file(box.state)
    ended = box.synapse("status")
    assert ended.code == 3 and "Upgrade synapse-git" in ended.err and "hub import" not in ended.err

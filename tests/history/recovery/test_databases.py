"""`recover` restores a SQLite database and its write-ahead log together, or not at all."""

import re
import shlex
import subprocess
import sys
import time

import pytest

from synapse_git.history.recording.entries import Entries
from synapse_git.history.recording.recorder import Recorder
from synapse_git.history.recovery.moments import exact_moment
from tests.changes.recorded import Recorded
from tests.history.recovery.databases import CONNECT, rows, sql
from tests.hub.watch.watching import lost


def finished_second():
    """Wait for the end of this second, and return its name for ``--at``."""
    name = time.strftime("%Y-%m-%dT%H:%M:%S")
    time.sleep(1.01 - time.time() % 1)
    return name


def with_database(box, ignored="dev.db*"):
    """Row 1 is in the main file, and rows 2 and 3 only in the log."""
    repo = Recorded(box, {".gitignore": ignored})
    sql(repo, "you", "pragma journal_mode=wal; create table t(x); insert into t values(1)")
    for value in (2, 3):
        sql(repo, "you", f"insert into t values({value})", killed=True)
    return repo


@pytest.mark.parametrize("ignored", ["dev.db*", ""])
@pytest.mark.parametrize(
    ("removed", "named"),
    [
        ("dev.db*", "dev.db"),
        ("dev.db*", "."),
        ("dev.db*", "dev.db-wal dev.db"),
        ("dev.db", "dev.db"),
        ("dev.db-wal", "dev.db-wal"),
    ],
)
def test_a_deleted_database_is_recovered_with_the_rows_in_its_log(box, ignored, removed, named):
    repo = with_database(box, ignored)
    repo.run("bob", f"rm {removed}")
    repo.synapse("recover", *named.split())
    assert rows(repo) == [1, 2, 3] and lost(box) == {}


def test_a_log_that_was_checkpointed_does_not_come_back(box):
    repo = with_database(box)
    sql(repo, "you", "insert into t values(4)")
    assert "To bring both back" in box.synapse("recover", "dev.db-wal").err
    repo.run("bob", "rm dev.db*")
    repo.synapse("recover", "dev.db")
    assert rows(repo) == [1, 2, 3, 4]


@pytest.mark.parametrize("migrates", [False, True])
def test_restoring_both_files_to_an_earlier_time_can_be_reversed(box, migrates):
    repo = with_database(box)
    then = finished_second()
    if migrates:
        sql(repo, "bob", "create index i on t(x); create table u(x); insert into u values(randomblob(60000))")
    sql(repo, "you", "insert into t values(4)", killed=True)
    told = repo.synapse("recover", "dev.db", "--at", then)
    assert rows(repo) == [1, 2, 3]
    box.done(*shlex.split(re.findall("the replaced version is saved: (.*)", told)[0]))
    assert rows(repo) == [1, 2, 3, 4]


def test_a_later_log_is_replaced_only_by_force(box):
    repo = with_database(box)
    box.done("sh", "-c", "rm dev.db*")
    sql(repo, "bob", "pragma journal_mode=wal; create table t(x); insert into t values(9)", killed=True)
    assert "--force" in box.synapse("recover", "dev.db").err and rows(repo) == [9]
    repo.synapse("recover", "dev.db", "--force")
    assert rows(repo) == [1, 2, 3]


def test_a_database_that_a_program_has_open_is_not_replaced(box):
    repo = with_database(box)
    then = finished_second()
    server = [sys.executable, "-c", CONNECT + "print(flush=True); sys.stdin.read()", "insert into t values(4)"]
    with subprocess.Popen(server, cwd=repo.root, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        assert "has the database open" in box.synapse("recover", "dev.db", "--at", then).err
        assert rows(repo) == [1, 2, 3, 4]


def test_undo_leaves_an_ignored_database_with_a_log_to_recover(box):
    repo = with_database(box)
    finished_second()
    repo.begin_turn("bob")
    repo.run("bob", "rm dev.db*")
    (left,) = repo.undo("bob", turn=1).ignored
    repo.synapse("recover", left.path, "--at", time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(left.at)))
    assert rows(repo) == [1, 2, 3]


@pytest.mark.parametrize("commands", [["rm dev.db*"], ["rm dev.db-*", "rm dev.db"]])
def test_the_time_given_by_undo_restores_a_log_whose_deletion_was_recorded_first(box, monkeypatch, commands):
    save, change = Recorder._save, Entries.change

    def save_log_first(recorder, drafts, *rest):
        return save(recorder, sorted(drafts, key=lambda draft: draft.path, reverse=True), *rest)

    def change_slowly(*arguments):
        time.sleep(0.01)
        return change(*arguments)

    repo = with_database(box)
    monkeypatch.setattr(Recorder, "_save", save_log_first)
    monkeypatch.setattr(Entries, "change", change_slowly)
    repo.begin_turn("bob")
    for command in commands:
        repo.run("bob", command)
    (left,) = repo.undo("bob", turn=1).ignored
    repo.synapse("recover", left.path, "--at", exact_moment(left.at))
    assert rows(repo) == [1, 2, 3]


def test_undo_refuses_to_revert_a_tracked_database_that_has_a_log(box):
    repo = with_database(box, "dev.db-*")
    repo.run("you", "git add dev.db; git commit -qm database")
    sql(repo, "bob", "create index i on t(x)")
    sql(repo, "you", "insert into t values(4)", killed=True)
    assert repo.undo("bob").refused and rows(repo) == [1, 2, 3, 4]

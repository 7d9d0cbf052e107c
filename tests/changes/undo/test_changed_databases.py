"""Test turns that change an ignored SQLite database.

`turns` lists the database. `undo` leaves it alone, but gives a `recover` command that restores its earlier state.
"""

import re
import shlex
import sqlite3
import sys
import time
from contextlib import closing

import pytest

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines.writers import Cause, Writer
from synapse_git.history.recovery.moments import exact_moment
from synapse_git.history.storage import upkeep
from tests.changes.recorded import Recorded
from tests.history.recovery.databases import CONNECT, rows, sql
from tests.simulated_agent.agent import SimulatedAgent


def by_script(repo, script, *, killed=False):
    repo.box.done(sys.executable, "-c", CONNECT + ("os._exit(0)" if killed else "c.close()"), script)
    repo.with_recorder(lambda recorder: recorder.record(None, lambda _: Cause(Writer(("ana",), "probably"))))


def named(repo):
    """Return the ignored files that `turns` lists for the last turn."""
    turn = repo.box.synapse("turns", "--json").json()["turns"][-1]
    return [file["path"] for file in turn["ignored"]]


def filled(box, *, mode="wal", killed=False, padding=0, ignored="dev.db*"):
    """Return a repository with an ignored database, into which the user has inserted the rows 1 and 2."""
    repo = Recorded(box, {".gitignore": ignored})
    sql(repo, "you", f"pragma journal_mode={mode}; create table t(x); create table pad as select zeroblob({padding})")
    sql(repo, "you", "insert into t values(1)")
    sql(repo, "you", "insert into t values(2)", killed=killed)
    return repo


@pytest.mark.parametrize(
    ("mode", "log_before", "log_after", "ignored"),
    [
        ("delete", False, False, "*.db"),
        ("wal", False, True, "dev.db*"),
        ("wal", True, True, "dev.db*"),
        ("wal", True, False, "dev.db*"),
        ("wal", True, True, "*.db"),
        ("wal", True, False, "*.db"),
    ],
)
def test_the_advised_recover_restores_the_rows_from_before_the_turn(box, mode, log_before, log_after, ignored):
    repo = filled(box, mode=mode, killed=log_before, ignored=ignored)
    repo.begin_turn("ana")
    by_script(repo, "delete from t", killed=log_after)
    by_script(repo, "insert into t values(9)", killed=log_after)
    assert named(repo) == ["dev.db"]
    outcome = repo.undo("ana", last=True)
    (database,) = outcome.ignored
    assert not (outcome.done or outcome.left or database.outdated) and rows(repo) == [9]
    # Running the command a second time must not go further back.
    for _ in range(2):
        box.synapse("recover", "dev.db", "--at", exact_moment(database.at))
        assert rows(repo) == [1, 2]
    assert not repo.undo("ana", last=True).ignored


@pytest.mark.parametrize(
    ("mode", "in_log", "ignored"), [("delete", False, "*.db"), ("wal", True, "dev.db*"), ("wal", True, "*.db")]
)
def test_thinning_keeps_the_copy_from_before_the_turn(box, mode, in_log, ignored):
    repo = filled(box, mode=mode, killed=in_log, ignored=ignored)
    repo.begin_turn("ana")
    by_script(repo, "delete from t", killed=in_log)
    by_script(repo, "insert into t values(6)", killed=in_log)
    for value in (7, 8, 9):
        sql(repo, "you", f"insert into t values({value})")

    def thin(recorder):
        before = len(list(recorder.store.all_entries()))
        upkeep.thin(recorder.store, time.time() + 2 * 86_400)
        assert len(list(recorder.store.all_entries())) < before

    repo.with_recorder(thin)
    assert named(repo) == ["dev.db"]
    (database,) = repo.undo("ana", last=True).ignored
    repo.synapse("recover", "dev.db", "--at", exact_moment(database.at))
    assert rows(repo) == [1, 2] and not database.outdated


def test_the_printed_command_works_if_a_server_had_the_database_open(box):
    repo = filled(box)
    repo.synapse("install")
    agent = SimulatedAgent.started(box, repo.root)
    with closing(sqlite3.connect(repo.root / "dev.db", isolation_level=None)) as server:
        agent.event("UserPromptSubmit", prompt="check")
        server.execute("insert into t values(3)")
        agent.run_script(shlex.join([sys.executable, "-c", CONNECT, "delete from t"]))
        agent.event("Stop")
        assert named(repo) == ["dev.db"]
        command = re.search("synapse-git recover .*", box.synapse("undo", "--last").text)[0]
    box.done("sh", "-c", command)
    assert rows(repo) == [1, 2, 3]


def test_a_database_with_only_occasional_copies_is_listed(box):
    repo = filled(box, mode="delete", padding=100_000)
    for value in range(3, 14):
        sql(repo, "you", f"insert into t values({value})")
    repo.begin_turn("ana")
    by_script(repo, "delete from t")
    assert named(repo) == ["dev.db"]
    (database,) = repo.undo("ana", last=True).ignored
    repo.synapse("recover", "dev.db", "--at", exact_moment(database.at))
    assert database.outdated and rows(repo) == [*range(1, 11)]


@pytest.mark.parametrize("ignored", ["dev.db*", "*.db"])
def test_a_change_in_the_wal_is_listed_after_the_database_is_deleted(box, ignored):
    repo = filled(box, killed=True, ignored=ignored)
    repo.begin_turn("ana")
    by_script(repo, "delete from t", killed=True)
    box.done("sh", "-c", "rm dev.db*")
    repo.with_recorder(lambda recorder: recorder.record(None, lambda _: Cause()))
    assert named(repo) == ["dev.db"]
    (database,) = repo.undo("ana", last=True).ignored
    repo.synapse("recover", "dev.db", "--at", exact_moment(database.at))
    assert rows(repo) == [1, 2]


def test_reading_is_no_change(box):
    repo = filled(box)
    repo.begin_turn("ana")
    by_script(repo, "select * from t", killed=True)
    assert named(repo) == []


def test_a_database_over_the_size_limit_is_listed_without_a_copy(box):
    repo = filled(box, padding=HISTORY_MAX_FILE_BYTES)
    repo.begin_turn("ana")
    by_script(repo, "delete from t")
    assert named(repo) == ["dev.db"]
    assert [(file.path, file.at) for file in repo.undo("ana", last=True).ignored] == [("dev.db", 0)]
    assert box.synapse("recover", "--json").json()["lost"] == []


@pytest.mark.parametrize("in_log", [False, True])
def test_a_copy_that_lacks_changes_from_before_the_turn_is_marked_outdated(box, in_log):
    repo = filled(box, killed=in_log)
    grow = f"insert into pad values(zeroblob({HISTORY_MAX_FILE_BYTES}))"
    sql(repo, "you", f"pragma wal_autocheckpoint=0; insert into t values(3); {grow}", killed=in_log)
    repo.begin_turn("ana")
    by_script(repo, "pragma wal_autocheckpoint=0; delete from t", killed=in_log)
    (database,) = repo.undo("ana", last=True).ignored
    assert database.outdated
    repo.synapse("recover", "dev.db", "--at", exact_moment(database.at))
    assert rows(repo) == [1, 2]

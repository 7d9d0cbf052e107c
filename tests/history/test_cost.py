"""The cost of a tool call or command does not grow with the history. It is counted in SQLite steps."""

import sqlite3
import time
from contextlib import closing

import pytest

from synapse_git.history.attribution.file_writers import EDIT, Call
from synapse_git.history.recording import handover
from synapse_git.history.recording.calls import Calls
from synapse_git.history.recording.checkout import reading
from synapse_git.history.recovery import losses
from synapse_git.history.recovery.recover import Archive
from synapse_git.history.storage import makers, turns, upkeep
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Store
from tests.faults.scale import variants
from tests.history.grown import grow
from tests.history.in_process import store_of
from tests.support.waiting import until

FEW, MANY = 1500, 6000
# Reading one more row takes a few steps, so this is far less than a scan of any kind of row.
SLACK_STEPS = 100


class Steps:
    """Counts the virtual machine steps of every connection that is opened from now on."""

    def __init__(self, monkeypatch):
        self._count = 0
        connect = sqlite3.connect

        def counted(*arguments, **options):
            connection = connect(*arguments, **options)
            connection.set_progress_handler(self._step, 1)
            return connection

        monkeypatch.setattr(sqlite3, "connect", counted)

    def _step(self):
        self._count += 1

    def of(self, action):
        before = self._count
        action()
        return self._count - before


def costs(box, entries, monkeypatch, *, as_last_release=False):
    """Return the SQLite steps of each action, in a new repository whose history has ``entries`` entries."""
    root = box.cwd = box.init(f"repo-{entries}")
    with store_of(box.env, root) as store:
        worktree = store.worktree(str(root)).id
        grow(store, worktree, entries, "src/a.py")
        if as_last_release:
            keep_only_the_first_indexes(store)
    with store_of(box.env, root) as store:
        assert len(store.entries()) == entries
    with monkeypatch.context() as patch:
        steps = Steps(patch)
        with store_of(box.env, root) as store:
            return {name: steps.of(action) for name, action in actions(box, store, worktree).items()}


def keep_only_the_first_indexes(store):
    first = {"files_by_blob", "provisional_files", "pending_files", "provisional_entries"}
    for (name,) in store._execute("SELECT name FROM sqlite_master WHERE type = 'index' AND sql IS NOT NULL"):
        if name not in first:
            store._execute(f"DROP INDEX {name}")
    store._execute("CREATE INDEX entries_by_path ON entries (path)")
    store._execute("CREATE INDEX stashed_entries ON entries (worktree, stash) WHERE status != '' AND stash != ''")
    store._execute("CREATE INDEX open_entries ON entries (status) WHERE status != ''")


def actions(box, store, worktree):
    calls, call, now = Calls(store), Call("call", "ana", time.time(), "a command"), time.time()
    archive = Archive(store, str(box.cwd / ".git"))

    def record(script):
        box.done("sh", "-c", script)
        # A file that was just written is read again at each pass, so the counts would depend on the machine's speed.
        written = [path for path in (box.cwd / "src/a.py", box.cwd / "new") if path.exists()]
        until(lambda: all(reading._stamp(path.stat()).settled for path in written))
        archive.catch_up()

    return {
        "open": lambda: Store(store.folder).close(),
        "an edit": lambda: record("echo one >>src/a.py; echo new >new"),
        "a loss": lambda: record("git checkout -q src/a.py; rm new"),
        "a stash": lambda: record("echo two >>src/a.py") or record("git stash -q") or record("git stash pop -q"),
        "a call": lambda: calls.put(call) or calls.close(call),
        "a turn": lambda: turns.record(store, "ana", now),
        "the last turn": lambda: store.entries_naming("ana", turns.of(store, "ana")[-1].start, now + 60),
        "an old turn that never ended": lambda: store.entries_naming("earlier-0", 0.0, now),
        "a file's last change": lambda: next(store.entries_of(worktree, "src/a.py")),
        "a new worktree's edit": lambda: store.returnable(worktree + 9, "src/a.py", 10),
        "work that is aside": lambda: store.removals_since(worktree, 0.0),
        "losses": lambda: (losses.recent(store), store.unreported_removals()),
        "stashes": store.stashes_with_work,
        "owners": lambda: upkeep.writers_with_work(store),
        "a subagent's end": lambda: handover.rename_author(store, ("commit", "stash"), ["ana/1"], "ana"),
        "diff": lambda: box.done("synapse-git", "diff"),
        "commit": lambda: box.done("synapse-git", "commit", "-m", "change"),
    }


@pytest.mark.parametrize("as_last_release", variants([False, True], short=[False]))
def test_no_action_costs_more_in_a_larger_history(box, monkeypatch, as_last_release):
    for name, value in box.env.items():
        monkeypatch.setenv(name, value)
    top = box.cwd
    few = costs(box, FEW, monkeypatch)
    box.cwd = top
    many = costs(box, MANY, monkeypatch, as_last_release=as_last_release)
    assert all(few.values())
    assert {name: (few[name], steps) for name, steps in many.items() if steps > few[name] + SLACK_STEPS} == {}


@pytest.mark.parametrize(
    "later", [{"reason": EDIT, "removal": True}, {"reason": EDIT}, {"reason": "a command"}], ids=str
)
def test_later_changes_neither_hide_a_removal_nor_make_it_costly_to_find(tmp_path, monkeypatch, later):
    steps = Steps(monkeypatch)
    with closing(Store(str(tmp_path / "history"))) as store:
        store.put_entry(1, "put aside", Entry(1.0, reason="git commit", removal=True))
        alone = steps.of(lambda: store.removals_since(1, 0.0))
        with store.transaction():
            for number in range(500):
                store.put_entry(1, "edited", Entry(2.0 + number, **later))
        assert [stored.path for stored in store.removals_since(1, 0.0)] == ["put aside"]
        assert steps.of(lambda: store.removals_since(1, 0.0)) < alone + SLACK_STEPS


def test_a_subagents_commits_are_reassigned_to_its_session(tmp_path):
    with closing(Store(str(tmp_path / "history"))) as store:
        for kind, key, agent in (("commit", "1", "ana/1"), ("commit", "2", "ana/10"), ("stash", "3", "ana/1")):
            makers.record(store, kind, key, makers.Maker(agent, "session"))
        handover.rename_author(store, ("commit",), ["ana/1"], "ana")
        authors = [makers.of(store, *fact).agent for fact in (("commit", "1"), ("commit", "2"), ("stash", "3"))]
    assert authors == ["ana", "ana/10", "ana/1"]


def test_a_locked_history_is_readable_without_its_new_indexes(tmp_path, monkeypatch):
    monkeypatch.setattr("synapse_git.history.storage.database._LOCK_TIMEOUT_S", 0.0)
    with closing(Store(str(tmp_path / "history"))) as store:
        grow(store, store.worktree("/repo").id, 10, "a")
        keep_only_the_first_indexes(store)
        with store.transaction(), closing(Store(store.folder)) as other:
            assert len(other.entries()) == 10

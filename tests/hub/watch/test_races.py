"""Races between a recording pass of the edit history and writes, tool calls or Git commands.

Each test forces one interleaving, in a single process.
"""

import subprocess
import time
from contextlib import closing

import pytest
from msgspec.structs import replace

from synapse_git.base import processes
from synapse_git.history.attribution.file_writers import EDIT, Call
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import names
from synapse_git.history.recording.checkout import reading
from synapse_git.history.recovery.recover import Archive
from synapse_git.repo import checkout
from synapse_hub.watch.repository_history import RepositoryHistory
from synapse_hub.watch.watched_checkout import WatchedCheckout
from tests.history.in_process import store_of

# The next pass then scans the whole checkout.
NEW_IGNORE_RULE = "echo build >>.git/info/exclude"


class Hubless:
    """A running history without its background thread, so that passes happen only where the test says."""

    def __init__(self, box):
        self.box = box
        self.start()

    def start(self):
        self.store = store_of(self.box.env, self.box.cwd).thing
        self.history = RepositoryHistory(f"{self.box.cwd}/.git", self.store, lambda *_: True)
        self.checkout = self.history.checkout(checkout.find(str(self.box.cwd), self.box.env))
        self.sync()

    def close(self):
        self.history.close()

    def sync(self):
        self.history.sync({self.checkout.root: ()}, thorough=True)

    def begin(self, agent, edits="", call_id="1"):
        """Open an exact edit of the file ``edits``, or else a command."""
        call = Call(call_id, agent, time.time(), "./script", writes="anything")
        if edits:
            call = Call(call_id, agent, time.time(), EDIT, (bytes(self.box.cwd / edits),), exact=True)
        self.history.calls.put(call)
        return call

    def end(self, call):
        """End a call as one that really ran, and record its changes."""
        call = replace(call, running_since=call.began)
        self.history.calls.put(call)
        self.sync()
        self.history.calls.close(call)

    def append(self, agent, path, line):
        call = self.begin(agent, path)
        self.sh(f"echo {line} >>{path}")
        self.end(call)

    def sh(self, script):
        self.box.done("sh", "-ec", script)

    def added(self, path):
        """Return the writers of each added line of the file, by the line's text."""
        recorder = self.checkout.recorder
        lines = recorder.owned(self.store.file(recorder.id, path)).lines
        owned = (line for line in lines if line.added_by and line.text in line_owners.current(lines))
        return {line.text.decode().strip(): names(line.added_by) for line in owned}

    def owners(self, path):
        return names(self.store.file(self.checkout.recorder.id, path).ownership.owners)

    def losses(self):
        """Return the writer and the victims of each recorded loss."""
        entries = (one.entry for one in self.store.removals())
        return [(entry.writer.name, names(entry.victims)) for entry in entries if entry.victims]


@pytest.fixture
def here(box, place, monkeypatch):
    monkeypatch.setattr(WatchedCheckout, "_run", lambda _: None)
    with closing(Hubless(box)) as made:
        yield made


def test_a_commit_while_an_edit_has_truncated_the_file_changes_no_owner(here):
    here.append("ana", "src/a.py", "committed")
    here.sh("git add src/a.py")
    here.append("ben", "src/a.py", "from_ben")
    call = here.begin("cy", "src/a.py")
    here.sh("cp src/a.py ../whole; : >src/a.py; git commit -qm ana")
    here.sync()
    assert here.added("src/a.py") == {"from_ben": ["ben"]}
    here.sh("cat ../whole >src/a.py; echo other >>src/a.py")
    here.end(call)
    assert here.added("src/a.py") == {"from_ben": ["ben"], "other": ["cy"]}


def test_a_file_that_is_emptied_while_an_edit_waits_for_permission_is_recorded_afterwards(here):
    here.append("ben", "src/a.py", "from_ben")
    call = here.begin("cy", "src/a.py")
    here.sh(": >src/a.py")
    here.sync()
    here.history.calls.close(call)
    here.sync()
    assert here.losses() == [("you", ["ben"])]


def test_an_edit_that_ends_while_a_script_rewrites_its_file_takes_no_lines(here, monkeypatch):
    here.append("ben", "src/a.py", "from_ben")
    call = here.begin("ana", "src/a.py")
    here.sh("echo from_ana >>src/a.py; cp src/a.py ../whole; : >src/a.py")
    read = reading._read_regular

    def read_before_the_write(found, full):
        read(found, full)
        if not found.raw:
            here.sh("cat ../whole >src/a.py")

    monkeypatch.setattr(reading, "_read_regular", read_before_the_write)
    monkeypatch.setattr(reading, "_REFILL_S", 60)  # for a busy machine
    here.end(call)
    assert here.added("src/a.py") == {"from_ben": ["ben"], "from_ana": ["ana"]}
    assert not here.losses()


def test_a_write_between_stat_and_read_is_attributed_to_its_writer(here, monkeypatch):
    stat, calls = reading.CheckoutReader._stat, []

    def overtaken(reader, path, old):
        found = stat(reader, path, old)
        if path == "src/a.py" and not calls:
            found.changed_at -= 60
            calls.append(here.begin("ana", path))
            here.sh("echo from_ana >>src/a.py")
        return found

    monkeypatch.setattr(reading.CheckoutReader, "_stat", overtaken)
    here.checkout.sync(["src/a.py"])
    here.end(calls[0])
    assert here.added("src/a.py") == {"from_ana": ["ana"]}


@pytest.mark.parametrize(
    ("moves", "scans"),
    [(["src/a.py moved"], False), (["src/a.py between", "between moved"], False), (["src/a.py moved"], True)],
)
def test_a_rename_between_the_events_and_the_read_of_a_file_keeps_its_owners(here, monkeypatch, moves, scans):
    here.sh("echo by_hand >>src/a.py")
    here.sync()
    call = here.begin("ana")
    if scans:
        here.sh(NEW_IGNORE_RULE)
    read, pending = reading.CheckoutReader.read, list(moves)

    def overtaken(*arguments):
        if pending:
            here.sh(f"git mv {pending.pop(0)}")
        return read(*arguments)

    monkeypatch.setattr(reading.CheckoutReader, "read", overtaken)
    here.checkout.sync(["src/a.py"])
    assert here.losses() == []
    here.end(call)
    assert here.added("moved")["by_hand"] == [""]


@pytest.mark.parametrize("scans", [False, True])
def test_a_deletion_is_recorded_although_another_file_is_written_without_pause(here, monkeypatch, scans):
    here.append("ana", "src/a.py", "from_ana")
    if scans:
        here.sh(NEW_IGNORE_RULE)
    read = reading.CheckoutReader.read

    def overtaken(*arguments):
        here.sh("echo more >>src/b.py")
        return read(*arguments)

    monkeypatch.setattr(reading.CheckoutReader, "read", overtaken)
    here.sh("rm src/a.py")
    here.checkout.sync()
    assert here.losses() == [("you", ["ana"])]


def test_a_pass_over_many_files_is_repeated_only_once(here, monkeypatch):
    here.append("ana", "src/a.py", "from_ana")
    read, passes = reading.CheckoutReader.read, []

    def overtaken(*arguments):
        passes.append(arguments)
        here.sh("echo more >>src/b.py")
        return read(*arguments)

    monkeypatch.setattr(reading.CheckoutReader, "read", overtaken)
    here.sh("rm src/a.py; touch $(seq 520)")
    here.checkout.sync()
    assert (len(passes), here.losses()) == (2, [("you", ["ana"])])


def test_a_stash_that_one_call_makes_and_drops_is_a_loss(here):
    here.append("ana", "src/a.py", "from_ana")
    call = here.begin("ben")
    here.sh("git stash -q")
    here.checkout.sync(thorough=True)
    here.sh("git stash drop -q")
    here.end(call)
    assert here.losses() == [("ben", ["ana"])]


def test_a_pop_right_after_a_sync_is_no_loss(here, monkeypatch):
    here.append("ana", "src/a.py", "from_ana")
    here.sh("git stash -q")
    here.append("ana", "src/b.py", "more")
    here.sh("git stash -q")
    here.sync()
    here.sh("git stash pop -q")
    sync = here.checkout.sync

    def overtaken():
        sync(thorough=True)
        here.box.git("stash", "pop", "-q")

    with monkeypatch.context() as patch:
        patch.setattr(here.checkout, "sync", overtaken)
        here.history.follow_stash()
    assert here.losses() == []
    here.sync()
    assert (here.losses(), here.added("src/a.py")) == ([], {"from_ana": ["ana"]})


def test_recording_without_a_hub_attributes_lines_to_an_open_call(here):
    call = here.begin("ana", "src/a.py")
    here.sh("echo from_ana >>src/a.py; echo by_hand >>src/b.py")
    Archive(here.store, here.history.common_dir).catch_up()
    here.end(call)
    assert (here.added("src/a.py"), here.added("src/b.py")) == ({"from_ana": ["ana"]}, {"by_hand": [""]})


def test_a_running_background_job_is_remembered_across_a_restart(here):
    call = Call("1", "ana", time.time(), "./serve", (bytes(here.box.cwd / "src"),))
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as job:
        here.history.calls.add_job(call, [(job.pid, processes.look_up(job.pid).start)], time.time())
        here.close()
        here.sh("echo by_job >>src/a.py")
        here.start()
        here.close()
    here.sh("echo by_hand >>src/a.py")
    here.start()
    assert here.added("src/a.py") == {"by_job": ["ana"], "by_hand": [""]}


def test_a_half_finished_checkout_is_no_edit_after_switching_back(here):
    here.sh("git checkout -qb other; git rm -q src/b.py; git commit -qm b; git checkout -q main")
    here.sync()
    here.sh("git read-tree -um main other")
    here.sync()
    here.sh("git symbolic-ref HEAD refs/heads/other; git checkout -q main")
    here.sync()
    assert here.checkout.edits == {}


@pytest.mark.parametrize("advance", ["merge other", "pull . other", "cherry-pick other"])
def test_an_edit_after_a_merge_in_the_same_call_belongs_to_the_caller(here, advance):
    here.sh("git checkout -qb other; echo merged >>src/a.py; git commit -qam other; git checkout -q main")
    here.sync()
    call = here.begin("ben")
    here.sh(f"git {advance}; echo from_ben >src/a.py")
    here.end(call)
    assert here.owners("src/a.py") == ["ben"]


@pytest.mark.parametrize("during_a_pass", [False, True])
def test_an_edit_right_after_another_writers_commit_belongs_to_its_writer(here, monkeypatch, during_a_pass):
    here.sh("echo first >src/a.py; git commit -qam first")
    here.sync()
    call = here.begin("ana", "src/a.py")
    here.sh("echo from_ana >src/a.py")
    here.end(call)
    call = here.begin("ben", "src/a.py")
    scripts = ["git commit -qam ana; echo other >src/a.py"]
    read = reading.CheckoutReader.read

    def overtaken(*arguments):
        if scripts:
            here.sh(scripts.pop())
        return read(*arguments)

    if during_a_pass:
        monkeypatch.setattr(reading.CheckoutReader, "read", overtaken)
        here.checkout.sync(["src/a.py"])
    else:
        here.sh(scripts.pop())
    here.end(call)
    assert (here.owners("src/a.py"), here.losses()) == (["ben"], [])


def test_an_edit_that_ends_during_a_pass_keeps_its_lines_if_another_is_declined(here, monkeypatch):
    declined = here.begin("ana", "src/b.py", call_id="2")
    call = here.begin("ana", "src/a.py")
    here.sh("echo from_ana >>src/a.py")
    save = here.checkout.recorder._save

    def overtaken(*arguments):
        here.history.calls.put(replace(call, running_since=call.began))
        here.history.calls.close(declined)
        return save(*arguments)

    with monkeypatch.context() as patch:
        patch.setattr(here.checkout.recorder, "_save", overtaken)
        here.sync()
    here.end(call)
    assert here.added("src/a.py") == {"from_ana": ["ana"]}


@pytest.mark.parametrize("order", [("ana", "ben"), ("ben", "ana")])
def test_a_line_stays_with_the_only_command_that_ran(here, order):
    declined = [here.begin(agent, call_id="2") for agent in order]
    call = here.begin("ana")
    here.sh("echo from_ana >>src/a.py")
    here.end(call)
    for other in declined:
        here.history.calls.close(other)
    assert here.added("src/a.py") == {"from_ana": ["ana"]}
    assert not here.store.provisional_files()


def test_a_save_during_a_declined_edit_is_the_users_while_another_call_runs(here):
    running = here.begin("ana", "src/b.py", call_id="2")
    here.history.calls.put(replace(running, running_since=running.began))
    declined = here.begin("ana", "src/a.py")
    here.sh("echo by_hand >>src/a.py")
    here.sync()
    here.history.calls.close(declined)
    here.end(running)
    assert here.added("src/a.py") == {"by_hand": [""]}


@pytest.mark.parametrize(
    "order",
    [
        "stash away apply home drop",
        "stash apply away home drop",
        "stash apply home away",
        "stash apply home away drop",
        "stash apply home drop away",
        "stash apply drop home away",
        "stash apply drop away home",
        "stash apply drop away report",
    ],
)
def test_lines_stashed_in_one_worktree_and_applied_in_another_keep_their_writer(here, order):
    here.sh("git worktree add -q ../away")
    away = here.history.checkout(checkout.find(str(here.box.cwd.parent / "away"), here.box.env))
    away.sync(thorough=True)
    call = here.begin("ana")
    here.sh("cd ../away; echo from_ana >>src/a.py; echo probe >new.txt")
    away.sync(thorough=True)
    here.end(call)
    steps = {
        "stash": lambda: here.sh("git -C ../away stash -qu"),
        "apply": lambda: here.sh("git stash apply -q"),
        "drop": lambda: here.sh("git stash drop -q"),
        "away": lambda: away.sync(thorough=True),
        "home": lambda: here.checkout.sync(thorough=True),
        "report": here.history.record_arrivals,
    }
    for step in order.split():
        steps[step]()
    assert (here.added("src/a.py"), here.added("new.txt")) == ({"from_ana": ["ana"]}, {"probe": ["ana"]})
    here.sync()
    assert here.losses() == []

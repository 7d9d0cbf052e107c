"""Starting to watch a worktree with many files, and removing one, are cheap for the hub and lose no work."""

import shutil
import sys
import threading
import time
from contextlib import closing

import pytest

from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.repo import checkout
from synapse_hub.watch import repository_history
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout
from tests.history.in_process import copies, store_of
from tests.hub.watch.watching import is_live, lost
from tests.support.hooking import claim
from tests.support.waiting import until

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="needs inotify")

FOLDERS, FILES = 6, 120


def add_worktree(box):
    for folder in range(FOLDERS):
        for number in range(FILES):
            box.write(f"many/{folder}/{number}", f"{folder} {number}\n")
    box.done("sh", "-ec", "git add many; git commit -qm many; git worktree add -q ../side")
    return box.cwd.parent / "side"


def delete_slowly(side):
    """Delete the files for longer than the hub waits for other writes to pause."""
    for folder in range(FOLDERS):
        shutil.rmtree(side / f"many/{folder}")
        time.sleep(0.4)


def recorded_paths(box):
    with store_of(box.env, box.cwd) as store:
        return {stored.path for stored in store.all_entries()}


@pytest.fixture
def side(box, repo):
    """A linked worktree that the hub watches, with a copy of the uncommitted file ``many/0/0``."""
    root = add_worktree(box)
    assert box.synapse("claim", "docs", agent="ana", cwd=root).code == 0
    claim(box, "bo", "src", task="t1")
    until(lambda: is_live(box, root))
    box.write("many/0/0", "never committed\n", cwd=root)
    until(lambda: "many/0/0" in recorded_paths(box))
    return root


@pytest.fixture
def histories(box, place):
    with closing(Histories(str(box.state), box.env, lambda *_: True)) as made:
        yield made


def watch(box, histories, root):
    here = checkout.find(str(root), box.env)
    return histories.of(here).checkout(here)


def test_a_removed_worktree_leaves_only_its_uncommitted_work_in_the_history(box, repo, side):
    delete_slowly(side)
    box.done("git", "worktree", "remove", "--force", side)
    until(lambda: "many/0/0" in lost(box))
    assert recorded_paths(box) == {"many/0/0"}
    box.done("synapse-git", "recover", side / "many/0/0")
    assert (side / "many/0/0").read_text() == "never committed\n"


def test_a_mass_deletion_in_a_worktree_that_stays_is_recorded(box, repo, side):
    delete_slowly(side)
    until(lambda: len(recorded_paths(box)) == FOLDERS * FILES)
    assert "many/0/0" in lost(box, side)
    box.done("synapse-git", "recover", "many/0/0", cwd=side)
    assert (side / "many/0/0").read_text() == "never committed\n"


def test_a_write_is_copied_while_a_mass_deletion_is_still_running(box, histories):
    add_worktree(box)
    watched = watch(box, histories, box.cwd)
    until(lambda: watched.sync() or watched.is_live)
    shutil.rmtree(box.cwd / "many/0")
    box.write("notes", "saved meanwhile\n")
    for file in sorted(box.cwd.glob("many/*/*")):
        file.unlink()
        time.sleep(0.05)
        if "notes" in copies(box.env, box.cwd):
            break
    assert any(box.cwd.glob("many/*/*"))


def test_a_pass_stores_no_deletions_if_the_worktree_is_removed_meanwhile(box, histories, monkeypatch):
    root = add_worktree(box)
    watched = watch(box, histories, root)
    box.write("notes", "never committed\n", cwd=root)
    watched.sync()
    scan = WorkingTree.scan

    def scan_and_remove(tree):
        found = scan(tree)
        box.done("git", "worktree", "remove", "--force", root)
        return found

    with watched.lock:
        shutil.rmtree(root / "many")
        monkeypatch.setattr(WorkingTree, "scan", scan_and_remove)
        watched.sync()
    assert recorded_paths(box) == {"notes"}


def test_a_call_in_another_worktree_waits_for_the_removal(box, histories, monkeypatch):
    monkeypatch.setattr(WatchedCheckout, "_run", lambda _: None)
    monkeypatch.setattr(repository_history, "_OTHERS_WAIT_S", 10)
    root = add_worktree(box)
    watched, main = watch(box, histories, root), watch(box, histories, box.cwd)
    history = histories.of(checkout.find(str(box.cwd), box.env))
    until(lambda: history.sync({main.root: ()}) or watched.is_live)
    shutil.rmtree(root / "many/0")
    until(watched._events.is_only_deleting)
    removal = threading.Timer(0.3, (root / ".git").unlink)
    removal.start()
    history.sync({main.root: ()})
    removal.join()
    assert recorded_paths(box) == set()


def test_sync_points_scan_twice_while_the_watches_are_set(box, histories, monkeypatch):
    scans, scan, directories = [], WorkingTree.scan, WorkingTree.directories
    has_scanned = threading.Event()

    def counted_scan(tree):
        scans.append(tree.root)
        has_scanned.set()
        return scan(tree)

    def slow_directories(tree, *arguments):
        has_scanned.wait(30)
        time.sleep(1)
        return directories(tree, *arguments)

    monkeypatch.setattr(WorkingTree, "scan", counted_scan)
    monkeypatch.setattr(WorkingTree, "directories", slow_directories)
    watched = watch(box, histories, box.cwd)
    for number in range(8):
        box.write("src/a.py", f"{number}\n")
        watched.sync()
        assert copies(box.env, box.cwd) == {"src/a.py": b"%d\n" % number}
    assert len(scans) == 2

"""Every change of a file is recorded by the next sync point, with either source of file events.

The cases include floods of events, queue overflows, the limit of watches, and renames.
"""

import os
import shutil
import subprocess
import sys
import time
from contextlib import closing
from functools import partial

import pytest

from synapse_git.base import shared_mounts
from synapse_git.history.attribution.file_writers import Call
from synapse_git.history.lines.writers import PERSON, names
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.storage import upkeep
from synapse_git.repo import checkout
from synapse_hub.watch import file_events, marker_events, watched_checkout
from synapse_hub.watch.histories import Histories
from tests.faults.scale import long_only
from tests.history.in_process import copies
from tests.hub.watch.watching import foreign_edits, worktree
from tests.support.hooking import claim
from tests.support.waiting import until

LINUX = sys.platform == "linux"
BOTH = pytest.mark.parametrize("watched", ["inotify", "markers"] if LINUX else ["markers"], indirect=True)
INOTIFY = pytest.mark.parametrize("watched", ["inotify"] if LINUX else [], indirect=True)


class Watched:
    """A watched checkout. ``scans`` counts the scans of all files since the last `settle`."""

    def __init__(self, box, histories, monkeypatch):
        self._box = box
        here = checkout.find(str(box.cwd), box.env)
        self.history = histories.of(here)
        self.checkout = self.history.checkout(here)
        self.scans = 0
        scan = WorkingTree.scan

        def counted(tree):
            self.scans += 1
            return scan(tree)

        monkeypatch.setattr(WorkingTree, "scan", counted)
        self.settle()

    def settle(self):
        """Repeat sync points until one needs no scan."""

        def without_a_scan():
            self.scans = 0
            self.checkout.sync()
            return not self.scans

        until(without_a_scan)

    def wait_until_idle(self):
        """Wait until the background thread has published all changes, including those that have woken it again."""
        for _ in range(2):
            now = time.time()
            self.checkout.wake()
            until(partial(self.checkout.is_done_until, now))

    def sync(self):
        """Run a sync point, and return the history's copies by path."""
        self.checkout.sync()
        return copies(self._box.env, self._box.cwd)

    def by_agent(self, script, meanwhile=lambda: None):
        """Run ``script`` as a tool call of claude-1, with a sync point before and after it."""
        began = time.time()
        self.checkout.sync()
        call = Call("1", "claude-1", began + 0.03, "a script", writes="anything", running_since=began, synced=began)
        until(lambda: time.time() > call.began)  # later than the clock of the file system can err
        self.history.calls.put(call)
        self._box.done("sh", "-ec", script)
        meanwhile()
        self.checkout.sync()
        self.history.calls.close(call)

    def owners(self, path):
        return names(self.history.store.file(self.checkout.recorder.id, path).ownership.owners)


@pytest.fixture
def watched(box, place, request, monkeypatch):
    if request.param == "markers":
        monkeypatch.setattr(file_events, "watch", lambda tree, *rest: marker_events.MarkerEvents(tree.root, *rest))
    box.write(".git/info/exclude", "junk/\nnode_modules/\n*.env\n")
    box.write("node_modules/left/out.js")
    with closing(Histories(str(box.state), box.env, lambda *_: True)) as histories:
        yield Watched(box, histories, monkeypatch)


@BOTH
def test_no_write_is_missed_and_none_needs_a_scan(box, watched):
    for number in range(20):
        box.write("src/a.py", f"{number}\n")
        box.write("my.env", f"{number}\n")
        assert watched.sync() == dict.fromkeys(("src/a.py", "my.env"), b"%d\n" % number)
    box.write("node_modules/left/more.js")
    assert watched.sync().keys() == {"src/a.py", "my.env"}
    assert watched.scans == 0


@BOTH
def test_files_in_new_directories_are_recorded(box, watched):
    paths = {f"src/new/{number % 20}/{number}/file" for number in range(200)}
    for text in ("first\n", "second\n"):
        for path in paths:
            box.write(path, text)
        assert watched.sync() == dict.fromkeys(paths, text.encode())


@BOTH
def test_renamed_files_and_directories_are_recorded_under_their_new_names(box, place, watched):
    """An editor's save by rename is one change. Renaming a directory removes the old paths and adds the new ones."""
    box.write("draft", "saved\n").rename(place / "docs/guide.md")
    box.write("src/untracked", "new\n")
    saved = {"docs/guide.md": b"saved\n"}
    assert watched.sync() == saved | {"src/untracked": b"new\n"}
    (place / "src").rename(place / "moved")
    moved = {"moved/a.py": b"a = 1\n", "moved/b.py": b"b = 1\n", "moved/untracked": b"new\n"}
    assert watched.sync() == saved | moved | {"src/a.py": None, "src/b.py": None}
    (place / "moved").rename(place / "src")
    box.write("src/a.py", "later\n")
    assert watched.sync() == saved | {"src/untracked": b"new\n", "src/a.py": b"later\n"}


@BOTH
def test_any_name_that_git_can_store_is_seen(place, watched):
    """The watchfiles library fails on names that are not valid text. Those files are recorded anyway."""
    names = [b"new\nline", b'quo"te', b"back\\slash", "ü".encode(), b"-dash", b":(top)magic", b"*star"]
    for some in (names, [*names, b"\xff\xfe"] if LINUX else names):
        for name in some:
            (place / os.fsdecode(name)).write_text("x\n")
        assert watched.sync() == {os.fsdecode(name): b"x\n" for name in some}


@BOTH
def test_a_new_clone_at_the_same_path_is_watched(box, place, watched):
    """A shell that is still in the old directory keeps the kernel from reporting its deletion."""
    box.done("git", "clone", "-q", place, "../origin")
    with subprocess.Popen(["cat"], cwd=place, stdin=subprocess.PIPE):
        shutil.rmtree(place)
        box.done("git", "clone", "-q", "origin", place, cwd=place.parent)
        for text in ("first\n", "second\n"):
            box.write("src/a.py", text)
            assert watched.sync() == {"src/a.py": text.encode()}


NESTED = "git clone -q . web"
SUBMODULE = "git -c protocol.file.allow=always submodule -q add ./ web; git commit -qm web"
IGNORED = "mkdir -p build/src; echo old >build/src/a.py"
UNCOVERED = {
    "loses its .git": ("web", NESTED, "rm -rf web/.git"),
    "loses its .git, and is committed": ("web", NESTED, "rm -rf web/.git; git add -A; git commit -qm web"),
    "an ignored clone loses its .git": ("junk", "git clone -q . junk", "rm -rf junk/.git"),
    "an absorbed submodule": ("web", SUBMODULE, "git rm -q --cached web; rm web/.git; git add web; git commit -qm in"),
    "a deinitialised submodule": ("web", SUBMODULE, "git submodule -q deinit web; mkdir web/src"),
    ".gitignore": ("build", f"echo build >.gitignore; {IGNORED}", ": >.gitignore"),
    "info/exclude": ("build", f"echo build >.git/info/exclude; {IGNORED}", ": >.git/info/exclude"),
    "the user's file": (
        "build",
        f"git config core.excludesFile '~/rules'; echo build >~/rules; {IGNORED}",
        ": >~/rules",
    ),
    "no longer declared rebuildable": (
        "junk",
        "git config synapse.history.rebuildable junk; mkdir -p junk/src",
        "git config --unset synapse.history.rebuildable",
    ),
    "added by force": ("build", f"echo build >.gitignore; {IGNORED}", "git add -f build/src/a.py"),
    "tracked, and gets a .git": (
        "web",
        f"{NESTED}; rm -rf web/.git; git add web; git commit -qm web",
        "git init -q web",
    ),
}


@pytest.mark.parametrize(
    ("watched", "case"),
    [("markers", "loses its .git"), *(("inotify", case) for case in UNCOVERED if LINUX)],
    indirect=["watched"],
)
def test_a_directory_is_watched_once_it_is_no_longer_ignored_or_a_nested_repository(box, watched, case):
    directory, hide, uncover = UNCOVERED[case]
    box.done("sh", "-ec", hide)
    if watched.checkout._events.ordered:
        watched.checkout._events._watch_anew()  # as a new hub would find it
    watched.settle()
    box.done("sh", "-ec", uncover)
    watched.sync()
    watched.settle()
    for text in ("first\n", "second\n"):
        box.write(f"{directory}/src/a.py", text)
        assert watched.sync()[f"{directory}/src/a.py"] == text.encode()
    assert watched.scans == 0


@INOTIFY
def test_new_ignore_rules_replace_the_watches_only_if_necessary(box, watched):
    events = watched.checkout._events
    watches = events._inotify
    box.write("dist/out.js")
    box.write(".gitignore", "*.bak\n")
    watched.settle()
    assert events._inotify is watches
    assert "dist" in events._directories.values()
    box.write(".gitignore", "dist\n")
    watched.settle()
    assert "dist" not in events._directories.values()


@INOTIFY
def test_a_commit_after_a_build_needs_no_scan(box, watched, monkeypatch):
    monkeypatch.setattr("synapse_git.history.recording.recorder._SCAN_ABOVE", 3)
    box.done("sh", "-ec", "mkdir junk; touch junk/1 junk/2 junk/3 junk/4 junk/5")
    watched.settle()
    box.done("sh", "-ec", "git add -f junk/5; git commit -qm x")
    assert watched.sync().keys() == {"junk/1", "junk/2", "junk/3", "junk/4"}
    assert watched.scans == 0


@INOTIFY
def test_a_file_that_is_added_by_force_is_recorded_without_the_build_output_around_it(box, watched):
    box.done("sh", "-ec", "touch node_modules/kept; git add -f node_modules/kept")
    watched.sync()
    watched.settle()
    box.done("sh", "-ec", "echo built >node_modules/built; echo new >node_modules/new; git add -f node_modules/new")
    assert watched.sync() == {"node_modules/kept": b"", "node_modules/new": b"new\n"}


@INOTIFY
def test_existing_files_are_not_attributed_to_the_agent_that_uncovers_them(box, watched):
    """The agent removes an ignore rule and the ``.git`` of nested clones. It owns only what it created or moved."""
    box.done("sh", "-ec", "git clone -q . mine; mkdir -p lib/build; echo x >lib/build/x; git add lib; git commit -qm x")
    watched.by_agent("git clone -q . its")
    watched.by_agent("rm -rf mine/.git its/.git; echo new >mine/new; mv lib moved; : >.git/info/exclude")
    paths = ("mine/src/a.py", "node_modules/left/out.js", "its/src/a.py", "mine/new", "moved/build/x")
    assert [watched.owners(path) for path in paths] == [[""], [""], ["claude-1"], ["claude-1"], ["claude-1"]]


class OtherSide:
    """Simulates another machine on a shared mount: its writes reach the disk, but cause no events."""

    def __init__(self, box, watched, monkeypatch):
        self._box = box
        self._paths = set()
        take = watched.checkout._events.take
        monkeypatch.setattr(watched.checkout._events, "take", lambda: (seen := take()) and seen - self._paths)

    def write(self, path):
        self._paths.add(path)
        self._box.write(path, "from the other side\n")


@pytest.fixture
def on_a_shared_mount(monkeypatch):
    """Simulate a shared mount on which scans are too slow to run at every sync point."""
    monkeypatch.setattr(shared_mounts, "kind_at", lambda root: "9p")
    monkeypatch.setattr(watched_checkout, "_QUICK_SCAN_S", 0.0)
    monkeypatch.setattr(watched_checkout, "DEGRADED_SCAN_EVERY_S", 900.0)


@INOTIFY
def test_on_a_shared_mount_a_call_that_discards_scans_first(box, on_a_shared_mount, watched, monkeypatch):
    assert "(9p) sends no events" in watched.checkout.problem
    other_side = OtherSide(box, watched, monkeypatch)
    other_side.write("src/a.py")
    assert watched.sync() == {}
    watched.checkout.sync(thorough=True)
    assert watched.sync() == {"src/a.py": b"from the other side\n"}
    monkeypatch.setattr(watched_checkout, "_QUICK_SCAN_S", 900.0)
    other_side.write("src/b.py")
    assert watched.sync().keys() == {"src/a.py", "src/b.py"}


@INOTIFY
def test_earlier_writes_of_another_machine_are_not_attributed_to_the_next_call(
    box, on_a_shared_mount, watched, monkeypatch
):
    other_side = OtherSide(box, watched, monkeypatch)
    other_side.write("src/a.py")
    other_side.write("src/b.py")

    def commit_hook_then_scan():
        watched.checkout.sync_files(also=["src/a.py"])
        watched.checkout.sync(thorough=True)

    watched.by_agent("mv docs moved", commit_hook_then_scan)
    assert [watched.owners(path) for path in ("src/a.py", "src/b.py", "moved/guide.md")] == [[""], [""], ["claude-1"]]


@pytest.mark.parametrize(
    ("mounts", "kind"),
    [
        *(({"/mnt": kind}, kind) for kind in ("9p", "drvfs", "nfs4", "cifs", "smbfs", "virtiofs", "AppleVirtIOFS")),
        *(({"/mnt": kind}, kind) for kind in ("fuse", "fuse.sshfs", "macfuse", "fakeowner", "vboxsf")),
        *(({"/mnt": kind}, "") for kind in ("apfs", "overlay", "fuseblk", "fuse.fuse-overlayfs")),
        ({"/": "nfs"}, "nfs"),
        ({"/mnt": "nfs", "/mnt/repo": "ext4"}, ""),
        ({"/mnt/re": "nfs", "/mnt/repository": "nfs"}, ""),
        ({"/mnt/repo/src": "virtiofs"}, "virtiofs"),
    ],
)
def test_shared_mounts_are_known_by_their_type(mounts, kind):
    assert shared_mounts.kind_in_table({"/": "ext4"} | mounts, "/mnt/repo") == kind


@INOTIFY
@pytest.mark.parametrize("queue", ["the kernel's", "the checkout's"])
def test_an_overflow_of_the_queue_loses_nothing(box, place, watched, queue, monkeypatch):
    with open("/proc/sys/fs/inotify/max_queued_events") as file:
        limit = int(file.read())
    if limit > 100_000:
        pytest.skip("the queue is too long to fill")
    events = watched.checkout._events
    lock = events._inotify._instance._lock
    if queue == "the checkout's":
        lock, limit = events._lock, 1000
        monkeypatch.setattr("synapse_hub.watch.shared_inotify.MAX_QUEUED", limit // 2)
    with lock:  # nobody reads the queue meanwhile
        for number in range(limit):
            os.utime(place / ("src/a.py" if number % 2 else "src/b.py"))
        box.write("src/deeper/after", "after\n")
    assert watched.sync() == {"src/deeper/after": b"after\n"}
    assert watched.scans
    watched.settle()
    box.write("src/deeper/after", "later\n")
    assert watched.sync() == {"src/deeper/after": b"later\n"}


@INOTIFY
@pytest.mark.parametrize("name", ["index.lock", "rebase-merge"])
def test_background_recording_waits_while_git_holds_its_lock(box, place, watched, name):
    """In the middle of a Git operation, changes cannot be attributed. A stale lock does not delay the recording."""
    watched.wait_until_idle()
    lock = place / ".git" / name
    lock.touch()
    os.utime(lock, (0, time.time() + 30))
    box.write("src/a.py")
    time.sleep(0.6)  # longer than the pause after which a write is recorded
    assert copies(box.env, place) == {}
    os.utime(lock, (0, 0))
    until(lambda: copies(box.env, place))


@INOTIFY
def test_no_change_is_attributed_to_a_call_declined_during_a_pass(box, watched, monkeypatch):
    calls, call = watched.history.calls, Call("1", "claude-1", time.time(), "./declined", writes="anything")
    cause_of = watched.history.cause_of

    def declined_meanwhile(*given):
        cause = cause_of(*given)
        calls.close(call)
        return cause

    calls.put(call)
    monkeypatch.setattr(watched.history, "cause_of", declined_meanwhile)
    box.write("by-hand")
    watched.sync()
    assert upkeep.writers_with_work(watched.history.store) == {PERSON}


@INOTIFY
def test_files_changed_by_a_checkout_stop_counting_as_edits_once_head_moves(box, watched):
    box.done("sh", "-c", "git checkout -qb other && git rm -q src/b.py && git commit -qm b && git checkout -q main")
    watched.sync()
    box.done("git", "read-tree", "-um", "main", "other")  # the first half of a checkout
    watched.sync()
    assert "src/b.py" in watched.checkout.edits
    box.done("git", "symbolic-ref", "HEAD", "refs/heads/other")
    assert watched.sync() == {} and watched.checkout.edits == {}


def test_event_paths_match_the_root_despite_case_and_unicode_normalisation():
    reported = [
        "/Users/a/Cafe\u0301/src/A.py",
        "/Users/a/Cafe\u0301/.git/index",
        "/Users/a/Cafe\u0301",
        "/Users/a/other/x",
    ]
    assert list(marker_events.inside("/users/a/caf\u00e9", reported)) == ["src/A.py", ""]


@pytest.mark.skipif(not LINUX, reason="the limit is inotify's")
@long_only
def test_the_limit_of_watches_is_reported_and_changes_are_still_found(box, repo):
    limited = ("unshare", "-Ur", "sh", "-c", 'echo 50 >/proc/sys/user/max_inotify_watches && exec "$@"', "sh")
    if not shutil.which("unshare") or box.run(*limited, "true").code:
        pytest.skip("no user namespaces here")
    box.stop_hub()
    box.done(*limited, "synapse-git", "hub", "start")
    claim(box, "ana", "src", task="t1")
    claim(box, "bo", "docs", task="t2")
    for number in range(60):
        (repo / f"src/many/{number}").mkdir(parents=True)
    until(lambda: worktree(box)["watch"]["state"] == "degraded")
    assert "max_user_watches" in box.synapse("status").out
    box.write("src/many/59/late")
    until(lambda: "src/many/59/late" in foreign_edits(box))

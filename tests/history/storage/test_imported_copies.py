"""The quarantine of 0.1.0 and the backups of 0.2.0 become entries of the edit history. The real releases write them."""

import json
import shutil
import signal
import sys
import time
from pathlib import Path

import pytest

from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.history.storage import upkeep
from tests.history.in_process import store_of
from tests.hub.watch.watching import lost
from tests.support.releases import RELEASES, Installation

# This script reverts a write as the watcher of 0.1.0 did, when it restored the holder's content.
_QUARANTINE = """
import hashlib, os, sys
from synapse_git import quarantine
git_dir, path = sys.argv[1:]
found = hashlib.sha256(open(path, "rb").read()).hexdigest() if os.path.exists(path) else None
quarantine.replace(git_dir, os.getcwd(), path, b"by ana\\n", 0o755, expected=found, about={"agent": "bob"})
"""
_BACK_UP = "import os; from synapse_git import backups; backups.keep_copy(os.getcwd(), os.getcwd() + '/.git', 'a test')"
# This script runs `recover`, and gets SIGKILL just before the import calls a function for the given time.
_KILLED = """
import os, signal, sys
from synapse_git.__main__ import main
from synapse_git.history.storage import migrations
name, calls_left = sys.argv[1], int(sys.argv[2])

def count(frame, event, called):
    global calls_left
    if (event == "c_call" and called.__name__ == name) or (event == "call" and frame.f_code.co_name == name):
        calls_left -= 1
        if not calls_left:
            os.kill(os.getpid(), signal.SIGKILL)

def wait_for_import(frame, event, _):
    if frame.f_code is migrations.import_folders.__code__:
        sys.setprofile(count)

sys.argv[1:] = ["recover"]
sys.setprofile(wait_for_import)
main()
"""


@pytest.fixture(scope="module")
def old(tmp_path_factory):
    """The interpreters of 0.1.0 and 0.2.0."""
    return [Installation(tmp_path_factory.mktemp("program"), commit).python for commit in RELEASES[:2]]


@pytest.fixture
def root(box):
    box.cwd = box.init()
    return box.cwd


@pytest.fixture
def quarantine(box, root, old):
    """A function that writes a file, or deletes it for None, and has 0.1.0 revert that."""

    def revert(path, text, cwd=root):
        if text is None:
            (cwd / path).unlink()
        else:
            box.write(path, text, cwd=cwd)
        git_dir = box.done("git", "rev-parse", "--absolute-git-dir", cwd=cwd).strip()
        box.done(old[0], "-I", "-c", _QUARANTINE, git_dir, path, cwd=cwd)
        return max(Path(git_dir).glob("synapse/quarantine/*/entry.json"), key=lambda file: file.stat().st_mtime_ns)

    return revert


@pytest.fixture
def back_up(box, root, old):
    """A function that writes a file, and has 0.2.0 back the worktree up."""

    def keep(path, text):
        box.write(path, text)
        box.done(old[1], "-I", "-c", _BACK_UP)

    return keep


def old_folders(root):
    return sorted(path.name for pattern in ("quarantine*", "copies*") for path in root.glob(f".git/synapse/{pattern}"))


def versions(box, path):
    return box.synapse("recover", "--list", path, "--json").json()["versions"]


def test_a_quarantined_file_is_recovered_like_any_other(box, root, quarantine):
    quarantine("src/a.py", "by bob\n")
    quarantine("src/b.py", None)

    assert {path: one["reason"] for path, one in lost(box).items()} == {"src/a.py": "quarantined, written by bob"}
    assert old_folders(root) == []
    assert "--force" in box.synapse("recover", "src/a.py").err
    box.done("synapse-git", "recover", "src/a.py", "--force")
    assert (root / "src/a.py").read_text() == "by bob\n"
    assert (root / "src/a.py").stat().st_mode & 0o777 == 0o755


def test_the_quarantine_of_a_linked_worktree_is_imported(box, root, quarantine):
    linked = root.parent / "linked"
    box.done("git", "worktree", "add", "-q", linked)
    quarantine("src/a.py", "by bob\n", cwd=linked)

    assert lost(box)["src/a.py"]["worktree"] == str(linked)
    box.done("synapse-git", "recover", "src/a.py", "--force", cwd=linked)
    assert (linked / "src/a.py").read_text() == "by bob\n"


def test_a_quarantined_file_expires_only_once_it_is_recovered(box, root, quarantine, back_up):
    def expire():
        with store_of(box.env, root) as store:
            upkeep.thin(store, time.time() + 2 * HISTORY_RETENTION_SECONDS)
            return [stored.path for stored in store.entries()]

    back_up("draft.txt", "draft\n")
    (root / "draft.txt").unlink()
    quarantine("src/a.py", "by bob\n")
    assert lost(box).keys() == {"src/a.py", "draft.txt"}

    assert expire() == ["src/a.py"]
    box.done("synapse-git", "recover", "src/a.py", "--force")
    assert (root / "src/a.py").read_text() == "by bob\n"
    assert expire() == []


def test_each_backed_up_version_is_kept_and_only_the_last_is_lost(box, root, back_up):
    back_up("draft.txt", "first\n")
    back_up("draft.txt", "the second\n")
    back_up("other.txt", "still there\n")
    (root / "draft.txt").unlink()

    assert {path: one["size"] for path, one in lost(box).items()} == {"draft.txt": len("the second\n")}
    second, first = versions(box, "draft.txt")
    assert (first["size"], first["until"]) == (len("first\n"), second["since"])
    box.done("synapse-git", "recover", "draft.txt")
    assert (root / "draft.txt").read_text() == "the second\n"
    assert lost(box) == {}


def test_a_backup_is_merged_with_later_edits(box, root, back_up):
    box.write("list.txt", "one\ntwo\nthree\nfour\nfive\n")
    box.done("sh", "-ec", "git add .; git commit -qm list")
    back_up("list.txt", "ONE\ntwo\nthree\nfour\nfive\n")
    box.write("list.txt", "one\ntwo\nthree\nfour\nFIVE\n")

    box.done("synapse-git", "recover", "list.txt")
    assert (root / "list.txt").read_text() == "ONE\ntwo\nthree\nfour\nFIVE\n"


def test_an_imported_copy_is_older_than_what_the_history_has(box, root, quarantine):
    folder = quarantine("notes.txt", "by bob\n").parents[1]
    away = folder.rename(root.parent / "away")
    box.done("synapse-git", "install")
    box.write("notes.txt", "my later notes\n")
    box.done("synapse-git", "recover")
    (root / "notes.txt").unlink()
    box.done("synapse-git", "recover")
    away.rename(folder)

    box.done("synapse-git", "recover", "notes.txt")
    assert (root / "notes.txt").read_text() == "my later notes\n"
    with store_of(box.env, root) as store:
        assert store.entries_in_any_worktree("notes.txt")[-1].entry.reason == "quarantined, written by bob"


def test_forget_erases_imported_copies(box, root, quarantine, back_up):
    back_up("secret.txt", "first secret\n")
    quarantine("secret.txt", "second secret\n")

    assert "1 file" in box.done("synapse-git", "recover", "--forget", "secret.txt")
    assert versions(box, "secret.txt") == [] and old_folders(root) == []


@pytest.mark.parametrize(
    ("function", "call"),
    [
        *(("rename", call) for call in (1, 2, 3, 4)),
        *(("prepend_entry", call) for call in (1, 2, 4)),
        ("replace", 1),
        ("fsync", 3),
        ("rmdir", 2),
    ],
)
def test_a_killed_import_loses_nothing_and_is_repeated(box, root, quarantine, back_up, function, call):
    texts = {name: f"the work in {name}\n" for name in ("b1", "b2", "q1", "q2")}
    for name, text in texts.items():
        (back_up if name.startswith("b") else quarantine)(name, text)
    for name in texts:
        (root / name).unlink()

    assert box.run(sys.executable, "-c", _KILLED, function, str(call)).code == -signal.SIGKILL
    assert old_folders(root)

    assert lost(box).keys() == texts.keys()
    assert old_folders(root) == []
    with store_of(box.env, root) as store:
        assert sorted(stored.path for stored in store.entries()) == sorted(texts)
    box.done("synapse-git", "recover", *texts)
    assert {name: (root / name).read_text() for name in texts} == texts


def test_a_damaged_folder_is_kept_and_its_readable_part_imported(box, root, quarantine, back_up):
    back_up("draft.txt", "draft\n")
    shutil.rmtree(root / ".git/synapse/copies/objects")
    quarantine("src/a.py", "by bob\n")
    damaged = quarantine("src/b.py", "also by bob\n")
    damaged.write_text("{")

    listing = box.synapse("recover", "--json")
    assert [one["path"] for one in listing.json()["lost"]] == ["src/a.py"]
    assert old_folders(root) == ["copies.damaged", "quarantine.damaged"]
    assert "copies.damaged" in listing.err and "quarantine.damaged" in listing.err
    assert (root / ".git/synapse/quarantine.damaged" / damaged.parent.name / "found").read_text() == "also by bob\n"


def test_a_write_that_a_killed_watcher_had_swapped_out_is_imported(box, root, quarantine):
    (quarantine("src/a.py", "by bob\n").parent / "swap").write_text("by bob, a moment later\n")
    (quarantine("src/b.py", "by bob\n").parent / "swap").write_text("by ana\n")

    def sizes(path):
        return sorted(one["size"] for one in versions(box, path) if "quarantined" in one["reason"])

    assert sizes("src/a.py") == [len("by bob\n"), len("by bob, a moment later\n")]
    assert sizes("src/b.py") == [len("by bob\n")]


@pytest.mark.parametrize(
    "link", ["synapse", "synapse/quarantine", "synapse/quarantine/one", "synapse/quarantine/one/found"]
)
def test_the_import_follows_no_link_out_of_the_git_dir(box, root, link):
    outside = root.parent / "outside"
    box.write("synapse/quarantine/one/entry.json", json.dumps({"path": b"x".hex(), "at": 1}), cwd=outside)
    found = box.write("synapse/quarantine/one/found", "not of this repository\n", cwd=outside)
    shutil.copytree(outside / "synapse", root / ".git/synapse")
    (root / ".git" / link).rename(root.parent / "replaced")
    (root / ".git" / link).symlink_to(outside / link)

    assert lost(box) == {}
    assert found.read_text() == "not of this repository\n"

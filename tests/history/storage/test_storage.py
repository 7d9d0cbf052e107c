"""The history on disk is private, limited in size and erasable, and reports when it cannot be used."""

import os
import shutil
import sqlite3
import stat
import time
import zlib
from contextlib import closing, suppress
from pathlib import Path

import pytest

from synapse_git.base.constants import HISTORY_RETENTION_SECONDS
from synapse_git.history.storage import location, upkeep
from synapse_git.history.storage.blobs import Blobs
from synapse_hub.watch.histories import Histories
from tests.history.in_process import copies, store_of
from tests.hub.watch.watching import lost
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import picture
from tests.support.waiting import until

SECRET = "hunter2-0f9e8d"


def folder(box):
    return Path(location.folder(box.env, str(box.cwd / ".git")))


def holding(box, text):
    """Return the names of the hub's and the history's files that contain ``text``."""
    found = []
    for file in (box.home / ".local").rglob("*"):
        if file.is_file():
            content = file.read_bytes()
            with suppress(zlib.error):
                content = zlib.decompress(content)
            found += [file.name] if text.encode() in content else []
    return found


def test_every_file_is_private_whatever_the_umask(box):
    before = os.umask(0)
    try:
        box.cwd = box.init()
        box.done("sh", "-c", "synapse-git install")
    finally:
        os.umask(before)
    SimulatedAgent.started(box).write("notes", "private\n")
    top = Path(location.base_folder(box.env))
    modes = {path.name: stat.S_IMODE(path.stat().st_mode) for path in (top, *top.rglob("*"))}
    assert "history.db-wal" in modes and set(modes.values()) == {0o700, 0o600}


def test_forget_leaves_nothing_of_a_secret_while_the_hub_runs(box, repo):
    """The secret was in a tracked file with converted line endings, and in an ignored file that was then copied."""
    box.write(".git/info/exclude", ".env\n")
    box.write(".git/info/attributes", "*.py text\n")
    claude = SimulatedAgent.started(box)
    for number in range(3):
        box.write(".env", f"KEY={SECRET}\nN={number}\n")
        box.write("src/a.py", f"key = '{SECRET}'\r\nn = {number}\r\n")
        claude.run("true; sh -c :")
    claude.run_script("git checkout src/a.py; cp .env saved; rm .env")
    box.write("notes", "stays\n")
    assert holding(box, SECRET)
    assert "The same content is still kept as saved" in box.done("synapse-git", "recover", "--forget", ".env", "src")
    box.done("synapse-git", "recover", "--forget", "saved")
    claude.run_script("true")
    assert lost(box) == {} and holding(box, SECRET) == []
    assert copies(box.env, repo) == {"notes": b"stays\n", "saved": None}


def test_excluded_files_are_never_copied_but_still_have_owners(box, repo):
    box.done("git", "config", "--add", "synapse.history.exclude", "*.pem")
    box.done("git", "config", "--add", "synapse.history.exclude", "src/")
    box.done("git", "config", "--add", "synapse.history.rebuildable", "vendor")
    box.write(".git/info/exclude", "vendor/\n")
    claude = SimulatedAgent.started(box)
    box.write("vendor/lib/x", SECRET)
    box.write("src/b.py", f"{SECRET}\n")
    claude.write("deep/key.pem", f"{SECRET}\n")
    claude.write("src/a.py", f"{SECRET}\n")
    assert claude.begin_command("git checkout src/b.py").refusal
    claude.run("git checkout src/a.py")
    assert "No copy is kept of deep/key.pem" in box.done("synapse-git", "recover")
    assert holding(box, SECRET) == []


def test_a_newer_format_is_refused_and_left_untouched(box, place):
    with closing(sqlite3.connect(folder(box) / location.DATABASE)) as db:
        db.execute("PRAGMA user_version = 2")
    before = picture(folder(box))
    ended = box.synapse("recover")
    assert ended.code and "has format 2" in ended.err and "Upgrade synapse-git" in ended.err
    assert "has format 2" in box.synapse("status").text
    Histories(str(box.state), box.env, lambda *_: True).thin_all()
    assert picture(folder(box)) == before


def test_damage_loses_the_old_copies_but_recording_continues(box, place):
    """After a power cut, files may be empty or contain garbage."""
    file = box.write("notes", "first\n")
    lost(box)
    file.unlink()
    lost(box)
    for blob in (folder(box) / "objects").glob("*/*"):
        blob.write_bytes(b"")
    assert "the copy of notes is damaged" in box.synapse("recover", "notes").err
    (folder(box) / location.DATABASE).write_bytes(b"anything" * 1000)
    file.write_text("first\n")
    assert lost(box) == {}
    assert copies(box.env, place) == {"notes": b"first\n"} and (folder(box) / location.DAMAGED).exists()


def grow(box, count):
    """Record ``count`` versions of a growing file, none of which is a loss."""
    for _ in range(count):
        with open(box.cwd / "growing", "a") as file:
            file.write(os.urandom(1000).hex() + "\n")
        lost(box)


def test_old_versions_are_thinned_but_the_content_before_a_loss_stays(box, place):
    file = box.write("notes", "lost\n")
    grow(box, 1)
    file.unlink()
    grow(box, 5)
    later = time.time() + 2 * 86_400
    with store_of(box.env, place) as store:
        upkeep.thin(store, later)
        assert len(store.entries_in_any_worktree("growing")) <= 2
        assert len(store.blobs.sizes()) <= 5
        upkeep.thin(store, later, max_bytes=10)
        assert store.entries_in_any_worktree("growing") == []
        assert len(store.blobs.sizes()) == 2
    box.done("synapse-git", "recover", "notes")
    assert file.read_text() == "lost\n" and copies(box.env, place)["growing"]


def test_a_history_just_over_the_limit_loses_only_some_of_its_versions(box, place):
    grow(box, 8)
    with store_of(box.env, place) as store:
        upkeep.thin(store, max_bytes=sum(store.blobs.sizes().values()) - 1)
        assert len(store.entries()) == 4


def test_a_full_history_takes_only_small_files(tmp_path):
    blobs = Blobs(str(tmp_path), max_bytes=500_000)
    for _ in range(2):
        blobs.put(os.urandom(300_000))
    with pytest.raises(OSError, match="takes only files of up to"):
        blobs.put(os.urandom(300_000))
    assert blobs.get(blobs.put(b"source\n")) == b"source\n"
    blobs.collect((), before=time.time() + 1)
    assert blobs.put(os.urandom(300_000))


def test_a_history_goes_away_once_everything_in_it_has_expired(box, place):
    box.write("notes")
    lost(box)
    histories = Histories(str(box.state), box.env, lambda *_: True)
    histories.thin_all(time.time() + HISTORY_RETENTION_SECONDS - 60)
    assert copies(box.env, place)
    histories.thin_all(time.time() + HISTORY_RETENTION_SECONDS + 60)
    assert os.listdir(location.base_folder(box.env)) == []


def test_uninstall_says_how_to_erase_the_history_and_recording_can_restart(box, repo):
    claude = SimulatedAgent.started(box)
    claude.write("notes", "first\n")
    told = box.done("synapse-git", "uninstall")
    box.done("sh", "-c", told.partition("To erase it: ")[2].splitlines()[0])
    assert os.listdir(location.base_folder(box.env)) == []
    box.done("synapse-git", "install")
    claude.write("notes", "second\n", yes=True)
    assert copies(box.env, repo) == {"notes": b"second\n"}


def test_a_full_disk_is_reported_to_the_agent_and_in_status(box, repo):
    """Edits are still allowed. Once there is room again, the missed content is copied."""
    top = location.base_folder(box.env)
    os.makedirs(top, exist_ok=True)
    small = ("unshare", "-Urm", "sh", "-c", 'mount -t tmpfs -o size=2m none "$0" && exec "$@"', top)
    if not shutil.which("unshare") or box.run(*small, "true").code:
        pytest.skip("no namespaces here")
    box.stop_hub()
    box.done(*small, "synapse-git", "hub", "start")
    claude = SimulatedAgent.started(box)
    filler = Path(f"/proc/{box.hub_pid()}/root{top}/filler")
    with suppress(OSError):
        filler.write_bytes(bytes(2 << 20))
    assert not claude.write("notes", "written while the disk is full\n", check=False).refusal
    assert "disk is full" in (told := claude.heard()) or "No space left" in told
    until(lambda: "lost work cannot be recovered" in box.synapse("status").text)
    filler.unlink()
    claude.run_script("true")
    until(lambda: "lost work cannot be recovered" not in box.synapse("status").text)
    blobs = filler.parent.glob("*/objects/*/*")
    assert any(b"written while" in zlib.decompress(blob.read_bytes()) for blob in blobs)

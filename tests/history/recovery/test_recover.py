"""`recover` without a hub: it lists lost work, and restores it without losing anything else."""

import errno
import os
import re
import shutil
import time
from contextlib import closing

import pytest

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.recovery.recover import Archive
from synapse_git.history.storage import moved_repository
from synapse_git.history.storage.blobs import Blobs
from tests.history.in_process import copies, store_of
from tests.hub.watch.watching import lost
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.hooking import picture


def keep(box, cwd=None):
    """Record what has changed, as a hub would."""
    assert box.synapse("recover", cwd=cwd).err == ""


def recover(box, *words, **given):
    return box.done("synapse-git", "recover", *words, **given)


def refused(box, *words):
    ended = box.synapse("recover", *words)
    assert ended.code and "Traceback" not in ended.err, ended.text
    return ended.err


def test_everything_that_differs_from_head_is_kept(box, place):
    """Changed, staged, new, ignored and hidden files and links are kept. Rebuildable and oversized files are not."""
    box.write(".git/info/exclude", "*.o\n.env\nnode_modules/\ncache-of-a-tool/\n")
    box.done("git", "update-index", "--assume-unchanged", "src/a.py")
    box.done("git", "update-index", "--skip-worktree", "docs/guide.md")
    kept = ("src/a.py", "docs/guide.md", "src/b.py", ".env", "new/deep/run.sh", "build/not-ignored")
    for path in (*kept, "x.o", "node_modules/a/index.js", "cache-of-a-tool/CACHEDIR.TAG"):
        box.write(path, path)
    box.done("git", "add", "src/b.py")
    box.write("large", "x" * (HISTORY_MAX_FILE_BYTES + 1))
    (place / "link").symlink_to("nowhere")
    assert "No copy is kept of large" in recover(box)
    assert copies(box.env, place) == {path: path.encode() for path in kept} | {"link": b"nowhere", "large": None}
    assert "too large to be copied" in box.synapse("status").text


def test_recording_leaves_the_repository_untouched(box, place):
    """Objects, index, refs, logs and config stay the same byte for byte, even while the user holds the index lock."""
    box.write("src/a.py")
    box.write("src/new.py")
    box.done("git", "add", "src/new.py")
    # After this, Git would normally refresh the file's stat data in the index.
    (place / "src/b.py").touch()
    (place / ".git/index.lock").touch()
    before = picture(place)
    keep(box)
    assert copies(box.env, place) and picture(place) == before


def test_work_lost_to_a_reset_is_listed_and_restored_with_its_mode(box, place):
    """The copies do not depend on objects that `git gc` prunes."""
    box.write(".git/info/exclude", ".env\n")
    box.write("src/a.py", "hours of work\n")
    box.write("src/new/run.sh", "new\n").chmod(0o755)
    box.write(".env", "KEY=1\n").chmod(0o600)
    (place / "link").symlink_to("src/a.py")
    box.done("git", "add", "src/a.py")
    before = {path: one for path, one in picture(place).items() if not path.startswith(".git/")}
    assert lost(box) == {}
    box.done("sh", "-c", "git reset -q --hard && git clean -qfdx && git gc -q --prune=now")
    box.write("notes.md", "untouched\n")
    listed = recover(box)
    assert re.search(r"\d\d:\d\d:\d\d +14 B +src/a.py\n", listed) and "src/new/run.sh" in listed
    assert "notes.md" not in listed and "synapse-git recover PATH" in listed
    assert "src/a.py is back" in recover(box, "src/a.py", "src/new/run.sh", ".env", "link")
    assert before.items() <= picture(place).items()
    assert lost(box) == {}


def test_recovering_twice_does_not_bring_the_loss_back(box, place):
    for path in ("src/a.py", "src/b.py"):
        box.write(path, f"first line of {path}\nsecond line\n")
    keep(box)
    box.done("sh", "-c", "rm src/a.py && echo something else >src/b.py")
    assert "--force" in refused(box, "src/b.py")
    recover(box, "src", "--force")
    assert "See what was lost" in refused(box, "src")
    assert (place / "src/a.py").exists() and "first line" in (place / "src/b.py").read_text()


def test_the_replaced_version_is_saved_and_the_printed_command_restores_it(box, place):
    box.write(".git/info/exclude", "my notes\n")
    file = box.write("my notes", "mine\n")
    keep(box)
    file.unlink()
    keep(box)
    file.write_text("somebody else's\n")
    told = recover(box, "my notes", "--force")
    assert file.read_text() == "mine\n"
    (command,) = re.findall("the replaced version is saved: (.*)", told)
    box.done("sh", "-c", command)
    assert file.read_text() == "somebody else's\n"


def test_earlier_versions_are_restored_only_on_request(box, place):
    """Without `--at`, an old copy never overwrites a file that has no recorded loss."""
    for text in ("one\n", "one\ntwo\n"):
        time.sleep(1.01 - time.time() % 1)
        box.write("notes", text)
        keep(box)
    assert "no loss of notes is on record" in refused(box, "notes")
    times = re.findall(r"(\d\d:\d\d:\d\d) +\d B +notes", recover(box, "--list", "notes"))
    assert len(times) == 2
    assert "is the same as its copy" in refused(box, "notes", "--at", times[0])
    recover(box, "notes", "--at", times[1])
    assert (place / "notes").read_text() == "one\n"


def test_committed_work_is_not_lost_unless_only_a_tools_ref_has_it(box, place):
    box.write("src/a.py", "committed\n")
    keep(box)
    box.done("git", "commit", "-qam", "a")
    box.write("src/a.py", "later\n")
    box.done("sh", "-c", "git commit -qam later && git checkout -qb other")
    box.write("src/b.py", "elsewhere\n")
    keep(box)
    box.done("sh", "-c", "git commit -qam b && git checkout -q main")
    assert lost(box) == {}
    box.write("src/a.py", "stashed\n")
    keep(box)
    box.done("git", "stash", "-q")
    assert lost(box)["src/a.py"]["reason"] == "put into the stash"
    box.done("git", "stash", "pop", "-q")
    assert lost(box) == {}
    box.done("sh", "-c", "git update-ref refs/jj/keep/1 $(git stash create) && git reset -q --hard")
    assert lost(box).keys() == {"src/a.py"}


def test_recovering_a_directory_restores_its_last_loss_and_reports_the_rest(box, place, monkeypatch):
    monkeypatch.setattr("synapse_git.history.recovery.recover._SAME_LOSS_S", 0.5)
    box.write("src/old", "long gone\n")
    keep(box)
    (place / "src/old").unlink()
    keep(box)
    time.sleep(0.6)
    for path in ("src/a.py", "src/rewritten", "docs/guide.md", *(f"src/many/{number}" for number in range(40))):
        box.write(path, f"work in {path}\n")
    box.write("src/large", "x" * (HISTORY_MAX_FILE_BYTES + 1))
    keep(box)
    box.done("sh", "-c", "rm -r src && git checkout docs")
    keep(box)
    box.write("src/rewritten", "newer work\n")
    assert "src/many/" in recover(box, "--list", "src")
    ended = box.synapse("recover", "src")
    assert ended.code and "src/large was not restored: no copy was kept" in ended.err
    assert "src/rewritten was not restored: it has changed since" in ended.err
    assert "1 more were lost there earlier" in ended.out
    assert len(os.listdir(place / "src/many")) == 40 and (place / "src/rewritten").read_text() == "newer work\n"
    assert lost(box).keys() == {"docs/guide.md", "src/large", "src/old", "src/rewritten"}
    box.done("sh", "-c", re.findall("1 committed file is still deleted. Git has it: (.*)", ended.out)[0])
    assert (place / "src/b.py").exists() and (place / "src/a.py").read_text() == "work in src/a.py\n"


@pytest.mark.parametrize("removal", ["rm -r 'my lib'", "git rm -qrf 'my lib'"])
def test_the_suggested_git_restore_does_not_overwrite_recovered_files(box, place, removal):
    for number in range(12):
        box.write(f"my lib/[{number}]", f"{number}\n")
    box.done("sh", "-c", "git add . && git commit -qm lib")
    box.write("my lib/[0]", "unfinished\n")
    keep(box)
    box.done("sh", "-c", removal)
    told = recover(box, "../my lib", cwd=place / "src")
    (command,) = re.findall("11 committed files are still deleted. Git has them: (.*)", told)
    box.done("sh", "-c", command, cwd=place / "src")
    assert len(os.listdir(place / "my lib")) == 12 and (place / "my lib/[0]").read_text() == "unfinished\n"
    (place / "docs/guide.md").unlink()
    assert "restore --source=HEAD --staged --worktree -- docs/guide.md" in refused(box, "docs/guide.md")


def test_the_work_in_a_removed_worktree_is_found(box, place):
    """It is listed with its branch, and is restored into the current worktree."""
    box.done("git", "worktree", "add", "-q", "../linked", "-b", "side")
    linked = place.parent / "linked"
    box.write("src/c.py", "in the linked one\n", cwd=linked)
    keep(box, linked)
    assert lost(box) == {}
    box.done("git", "worktree", "remove", "--force", "../linked")
    assert re.search(r"src/c.py +\(in ../linked, which is gone, branch side\)", recover(box))
    recover(box, "src/c.py")
    assert (place / "src/c.py").read_text() == "in the linked one\n"


def test_recover_refuses_a_path_that_something_else_blocks(box, place):
    """The obstacle is a link out of the worktree, a file in place of a directory, or a directory in place of a file."""
    for path in ("one/file", "two/file", "three"):
        box.write(path, f"lost {path}\n")
    keep(box)
    box.done("sh", "-c", "rm -r one two three && mkdir ../outside && ln -s ../outside one && echo file >two")
    box.write("three/inner")
    assert "outside/file is outside the worktree" in refused(box, "one/file")
    assert "two is no longer a directory" in refused(box, "two/file")
    assert "three is a directory now" in refused(box, "three")
    assert "one is no longer a directory" in refused(box, ".")
    assert os.listdir(place.parent / "outside") == []
    assert "outside the worktree" in refused(box, "../elsewhere")
    assert "no copy of src/never is kept" in refused(box, "src/never")


def test_the_only_copy_is_never_replaced(box, place, monkeypatch):
    """If the current content cannot be saved, the file is left as it is."""

    def full(*_):
        raise OSError(errno.ENOSPC, "No space left on device")

    box.write("notes", "mine\n")
    keep(box)
    (place / "notes").unlink()
    keep(box)
    box.write("notes", "somebody else's\n")
    monkeypatch.setattr(Blobs, "_write", full)
    assert re.search("notes is left as it is: .*No space left", refused(box, "notes", "--force"))
    assert (place / "notes").read_text() == "somebody else's\n"


def test_temporary_files_of_tools_are_not_lost_work(box, place):
    """An editor's drafts, our own temporary directories, the mount points of a sandbox."""
    names = ["src/a.py.tmp.4711.1766620000000", "src/.a.py.swp", "synapse-git-merge-k2_9xw0a/objects/ab/cd"]
    made = [box.write(name, name) for name in (*names, "src/notes.tmp.md")]
    made += [box.write(name, "") for name in ("src/__init__.py", ".bashrc", ".mcp.json")]
    for file in made[-2:]:
        file.chmod(0o444)
    keep(box)
    for file in made:
        file.unlink()
    assert lost(box).keys() == {"src/notes.tmp.md", "src/__init__.py"}


@pytest.mark.parametrize("kind", ["--object-format=sha256", "--ref-format=reftable"])
def test_every_kind_of_repository_has_a_history(box, place, kind):
    box.cwd = place.parent / "other"
    if box.run("git", "init", "-q", kind, box.cwd, cwd=place).code:
        pytest.skip("this Git does not know it")
    moved_repository.open_store(box.env, str(box.cwd / ".git"), "").close()
    file = box.write("new", "before the first commit\n")
    keep(box)
    box.done("sh", "-c", "git add . && git commit -qm first && echo again >>new && git commit -qam second")
    assert lost(box) == {}
    file.write_text("unfinished\n")
    keep(box)
    box.done("git", "reset", "-q", "--hard")
    recover(box, "new")
    assert file.read_text() == "unfinished\n"


@pytest.mark.parametrize("cloned", [False, True])
def test_work_comes_back_after_the_repository_was_deleted(box, place, cloned):
    box.done("git", "clone", "-q", place, "../origin")
    box.write("src/a.py", "unfinished\n")
    box.write("notes", "new\n")
    keep(box)
    box.cwd = place.parent
    shutil.rmtree(place)
    if cloned:
        box.done("git", "clone", "-q", "origin", place)
    assert "notes" in recover(box, "--list", place)
    recover(box, place)
    assert [(place / path).read_text() for path in ("src/a.py", "notes")] == ["unfinished\n", "new\n"]


def test_work_comes_back_after_only_the_git_dir_was_deleted(box, place):
    box.write("src/a.py", "unfinished\n")
    box.write("notes", "new\n")
    keep(box)
    shutil.rmtree(place / ".git")
    assert lost(box) == {}
    (place / "notes").unlink()
    assert lost(box).keys() == {"notes"}
    recover(box, "notes")
    assert (place / "notes").read_text() == "new\n" and not (place / ".git").exists()


def test_the_history_follows_a_repository_that_was_moved(box, place):
    box.done("synapse-git", "install")
    box.write("notes", "new\n")
    keep(box)
    (place / "notes").unlink()
    keep(box)
    box.cwd = place.rename(place.parent / "renamed")
    recover(box, "notes")
    assert (box.cwd / "notes").read_text() == "new\n" and not place.exists()


def test_recover_reports_the_periods_that_were_not_recorded(box, place):
    assert "was not being recorded" in recover(box) and "Nothing was lost" not in recover(box)
    now = time.time()
    with store_of(box.env, place) as store:
        for start, end in ((now - 900, now - 600), (now - 300, now - 200)):
            store._execute("INSERT INTO periods (worktree, start, end) VALUES (1, ?, ?)", start, end)
    gaps = box.synapse("recover", "--json").json()["gaps"]
    assert [round(now - gap["start"]) for gap in gaps] == [600, 200]
    assert "Not recorded: before" in recover(box) and "Nothing was lost" not in recover(box)


def test_many_processes_record_at_once(box, place):
    """The history does not exist yet when they start."""
    box.done("synapse-git", "install")
    with closing(moved_repository.open_store(box.env, str(place / ".git"), "")) as store:
        shutil.rmtree(store.folder)
    line = "".join(f"echo {number} >src/{number}; {PROGRAMS}/synapse-git recover >/dev/null & " for number in range(4))
    assert box.run("sh", "-c", line + "wait").err == ""
    keep(box)
    assert copies(box.env, place) == {f"src/{number}": b"%d\n" % number for number in range(4)}


def test_a_private_directory_comes_back_private(box, place):
    for path in ("open/keys/id", "open/keys/more/id"):
        box.write(path, f"secret in {path}\n")
    (place / "open/keys").chmod(0o700)
    usual = (place / "open").stat().st_mode
    keep(box)
    shutil.rmtree(place / "open")
    recover(box, "open")
    assert [(place / path).stat().st_mode for path in ("open", "open/keys", "open/keys/more")] == [
        usual,
        0o40700,
        usual,
    ]


def test_a_deleted_file_whose_name_looks_like_a_pattern_comes_back(box, place):
    file = box.write("why?*.md", "notes\n")
    keep(box)
    file.unlink()
    assert "is a pattern" in refused(box, "*.md")
    recover(box, file.name)
    assert file.read_text() == "notes\n"


@pytest.mark.parametrize("deleted", ["new", "."])
def test_recover_works_from_a_directory_that_was_deleted(box, place, deleted):
    file = box.write("new/file", "work\n")
    keep(box)
    assert "new/file is back" in box.done("sh", "-c", f"cd new && rm -rf {place / deleted} && synapse-git recover file")
    assert file.read_text() == "work\n"


def test_each_save_of_a_binary_file_is_kept_up_to_a_limit(box, place):
    def save():
        (place / "art.psd").write_bytes(content := b"\0" + os.urandom(100_000))
        with store_of(box.env, place) as store:
            Archive(store, f"{place}/.git").catch_up()
        return copies(box.env, place)["art.psd"] == content

    assert [save() for _ in range(13)] == [True] * 11 + [False] * 2
    (place / "art.psd").unlink()
    assert "no later copy was kept" in recover(box, "art.psd")


def test_a_file_that_was_moved_away_and_back_is_not_listed(box, place):
    box.write("src/a.py", "work\n")
    for script in ("true", "mv src/a.py ..", "mv ../a.py src"):
        box.done("sh", "-c", script)
        keep(box)
    assert lost(box) == {}


def test_settings_come_back_after_a_template_was_copied_over_them(box, place):
    box.write(".env.example", "DATABASE_PASSWORD=example\nPORT=3000\n")
    box.done("sh", "-c", "echo .env >.gitignore && git add . && git commit -qm template")
    file = box.write(".env", "DATABASE_PASSWORD=hunter2\nPORT=3000\n")
    keep(box)
    box.done("cp", ".env.example", ".env")
    recover(box, ".env")
    assert "hunter2" in file.read_text()


def test_a_directory_comes_back_after_git_has_restored_its_committed_files(box, place):
    file = box.write("src/a.py", "work\n")
    for script in ("true", "rm -r src", "git checkout -q src"):
        box.done("sh", "-c", script)
        keep(box)
    recover(box, "src")
    assert file.read_text() == "work\n" and (place / "src/b.py").exists()


def test_a_log_is_not_listed_but_comes_back_by_name(box, place):
    box.write(".git/info/exclude", "*.log\n")
    file = box.write("run.log", "results\n")
    keep(box)
    file.unlink()
    assert lost(box) == {}
    recover(box, "run.log")
    assert file.read_text() == "results\n"


@pytest.mark.parametrize("given", [".", "docs"])
def test_recover_reverses_an_undo_that_replaced_a_file_with_a_directory(box, repo, given):
    claude = SimulatedAgent.started(box)
    claude.run_script("rm -r docs; echo file >docs")
    box.done("synapse-git", "undo", claude.name)
    assert (repo / "docs").is_dir()
    recover(box, given)
    assert (repo / "docs").read_text() == "file\n"

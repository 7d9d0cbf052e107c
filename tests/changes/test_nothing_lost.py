"""`undo` and `recover` lose no save, staged line, line ending or permission, even if stored copies are damaged."""

import os
import random
import shlex
import time
import zlib
from pathlib import Path

import pytest

from synapse_git.base import file_system
from synapse_git.history.storage import replacing
from synapse_git.history.storage.blobs import Blobs, blob_id
from tests.changes.recorded import Recorded, numbered
from tests.faults.scale import LONG
from tests.support.waiting import until


def left(outcome):
    return [(one.path, one.why) for one in outcome.left]


def mode(repo, path):
    return os.stat(repo.root / path).st_mode & 0o777


def recover_at(repo, kept):
    repo.synapse("recover", kept.path, "--at", time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(kept.at)))


def damage(box, content, stored):
    """Corrupt the history's copy of ``content``. The function ``stored`` maps the stored bytes to the damaged ones."""
    blob = blob_id(content)
    (file,) = Path(box.env["XDG_DATA_HOME"]).glob(f"synapse-git/history/*/objects/{blob[:2]}/{blob[2:]}")
    file.write_bytes(stored(file.read_bytes()))


DAMAGES = {
    "empty": lambda _: b"",
    "short": lambda stored: stored[:-5],
    "another content": lambda _: zlib.compress(b"blob 2\0x\n"),
}


def test_undo_repairs_damaged_copies_before_changing_files(box):
    repo = Recorded(box, {".gitattributes": "a text\n", "a": "1\r\n2\r\n3\r\n"})
    repo.edit("ana", "a", "1", "ana")
    repo.edit("you", "a", "3", "you")
    repo.write("ana", "new", "only here\n")
    before = repo.picture()
    until(lambda: time.time() > os.stat(repo.root / "new").st_ctime + 0.1)
    repo.record("you")  # the files are now old enough that no scan reads them again
    contents = (b"ana\r\n2\r\nyou\r\n", b"ana\n2\nyou\n", b"only here\n")
    for content, stored in zip(contents, DAMAGES.values(), strict=True):
        damage(box, content, stored)
    assert repo.undo("ana").left == []
    assert repo.read("a") == "1\r\n2\r\nyou\r\n"
    repo.synapse("recover", "a", "new")
    assert repo.picture() == before


def test_undo_keeps_a_file_whose_copy_cannot_be_read_back(box, monkeypatch):
    repo = Recorded(box, {"a": "1\n"})
    repo.run("ana", "echo only here >new; git add new")
    monkeypatch.setattr(Blobs, "sync", lambda blobs, blob: os.truncate(blobs._path(blob), 0))
    assert left(repo.undo("ana")) == [("new", "failed")]
    assert repo.status() == ["A  new"]


def test_recover_writes_no_damaged_copy(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.write("ana", "a", "work\n")
    repo.run("bob", "git checkout -q a")
    damage(box, b"work\n", DAMAGES["another content"])
    assert "damaged" in box.synapse("recover", "a").err
    assert repo.read("a") == "1\n"


@pytest.mark.parametrize("command", ["undo", "recover"])
def test_a_save_just_before_the_file_is_replaced_survives(box, monkeypatch, command):
    def save_first(*names):
        monkeypatch.undo()
        with open(repo.root / "a", "a") as file:
            file.write("saved\n")
        return file_system.exchange(*names)

    repo = Recorded(box, {"a": "1\n"})
    repo.run("ana", "echo ana >>a; git add a")
    if command == "recover":
        repo.undo("ana")
    before, staged = repo.read("a"), repo.git("show", ":a")
    monkeypatch.setattr(replacing.file_system, "exchange", save_first)
    if command == "undo":
        assert left(repo.undo("ana")) == [("a", "failed")]
    else:
        assert "somebody is writing" in box.synapse("recover", "a").err
    assert (repo.read("a"), repo.git("show", ":a")) == (before + "saved\n", staged)
    assert sorted(os.listdir(repo.root)) == [".git", "a"]


def test_undo_keeps_changes_that_exist_only_in_the_index(box):
    files = {name: numbered() for name in ("line", "deleted", "untracked", "mode", "turn")}
    repo = Recorded(box, files | {"binary": "\0base"})
    repo.run("you", "for f in line deleted turn; do sed s/9/staged/ $f >x; mv x $f; done")
    repo.run("you", r"printf '\0staged' >binary; git add .")
    repo.run("you", "git restore -s HEAD -W .; git rm -q --cached untracked; git update-index --chmod=+x mode")
    staged = repo.git("ls-files", "--stage")
    repo.begin_turn("ana")
    for path in ("line", "untracked", "mode", "turn"):
        repo.edit("ana", path, "line 2\n", "by ana\n")
    repo.run("ana", r"rm deleted; printf '\0ana' >binary")
    assert len(repo.undo("ana", "turn", last=True).done) == 1
    assert len(repo.undo("ana").done) == 5
    assert repo.git("ls-files", "--stage") == staged


def test_a_staged_version_removed_by_undo_can_be_recovered(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.write("ana", "new", "first\n")
    repo.run("you", "git update-index --add --cacheinfo 100644,$(echo staged | git hash-object -w --stdin),new")
    (kept,) = repo.undo("ana").unstaged
    assert repo.status() == []
    repo.synapse("recover", "new")
    assert repo.read("new") == "first\n"
    recover_at(repo, kept)
    assert repo.read("new") == "staged\n"


SETTINGS = ["* text=auto", "autocrlf=true", "* text eol=lf", "* text eol=crlf", "autocrlf=input", "* -text"]
CHANGES = ["sed -i.bak s/2/two/ $f; rm $f.bak", "echo more >>$f", "sed -i.bak 3d $f; rm $f.bak"]
REWRITES = ["rm $f", r"printf 'other\n' >$f", r"printf 'other\r\n' >$f"]


@pytest.mark.parametrize("setting", SETTINGS if LONG else SETTINGS[:2])
def test_line_ends_come_back_byte_for_byte(box, setting):
    repo, choices = Recorded(box, {}), random.Random(setting)
    if setting.startswith("autocrlf"):
        repo.git("config", *f"core.{setting}".split("="))
    else:
        box.write(".gitattributes", setting + "\n")
    commands = []
    for kind, ends in enumerate((["\n"], ["\r\n"], ["\n", "\r\n"])):
        for number, change in enumerate(CHANGES + REWRITES * (len(ends) == 1)):
            file = repo.root / f"{kind}-{number}"
            file.write_bytes("".join(f"line {line}{choices.choice(ends)}" for line in range(1, 7)).encode())
            # Backdate the file, because Git does not trust a size that it cached in the same second as the last write.
            os.utime(file, (1e9, 1e9))
            commands.append(f"f={shlex.quote(file.name)}; {change}")
    repo.run("you", "git add . && git commit -qm files")
    before = repo.picture()
    repo.begin_turn("ana")
    repo.run("ana", "; ".join(commands))
    changed = repo.picture()

    assert repo.undo("ana", last=SETTINGS.index(setting) % 2 == 1).left == []

    assert (repo.picture(), repo.status()) == (before, [])
    repo.synapse("recover", ".")
    assert repo.picture() == changed


def test_undo_keeps_mixed_line_endings_around_another_writers_change(box):
    repo = Recorded(box, {".gitattributes": "* text=auto\n", "a": "1\r\n2\n3\r\n4\n", "b": "1\r\n2\r\n3\r\n"})
    repo.edit("ana", "a", "1", "ana")
    repo.edit("you", "a", "4", "you")
    repo.edit("you", "b", "3", "you")
    repo.write("ana", "b", "ana\n2\nyou\n")
    repo.undo("ana")
    assert [repo.read("a"), repo.read("b")] == ["1\r\n2\n3\r\nyou\n", "1\r\n2\r\nyou\r\n"]


def test_permissions_and_links_come_back(box):
    repo = Recorded(box, {"private": "1\n", "script": "1\n"})
    repo.run("you", "chmod 600 private; chmod 750 script; ln -s private link; git add .; git commit -qm modes")
    repo.run("you", "mkdir -m 700 keys; echo secret >keys/key; chmod 600 keys/key")
    before = repo.picture()
    repo.begin_turn("ana")
    repo.run("ana", "echo ana >>private; echo ana >>script; ln -sf script link; rm -r keys")
    changed = repo.picture()
    repo.undo("ana", last=True)
    assert repo.picture() == before
    assert [mode(repo, path) for path in ("private", "script", "keys", "keys/key")] == [0o600, 0o750, 0o700, 0o600]
    repo.synapse("recover", ".")
    assert (repo.picture(), mode(repo, "private"), mode(repo, "script")) == (changed, 0o600, 0o750)


def test_undo_last_restores_ignored_files_that_the_turn_destroyed(box):
    repo = Recorded(box, {".gitignore": ".env*\n*.log\n*.db\nnotes\n", "a": "1\n"})
    repo.run("you", r"echo KEY=1 >.env; chmod 600 .env; echo B=1 >.env.b; echo n >notes; echo 1 >x.log")
    repo.run("you", r"printf '\0rows' >dev.db")
    repo.begin_turn("ana")
    repo.write("ana", "a", "an earlier turn\n")
    repo.begin_turn("ana")
    repo.run("ana", "rm .env x.log; echo new >.env.new")
    repo.edit("ana", ".env.b", "1", "2")
    repo.edit("ana", "notes", "n", "by ana")
    repo.edit("you", "notes", "by ana\n", "by ana\nby hand\n")
    repo.run(("ana", "bob"), r"printf more >>dev.db")

    outcome = repo.undo("ana", last=True)

    assert [(done.path, done.result) for done in outcome.done] == [(".env", "restored"), (".env.b", "restored")]
    assert [repo.read(path) for path in (".env", ".env.b", "a")] == ["KEY=1\n", "B=1\n", "an earlier turn\n"]
    assert mode(repo, ".env") == 0o600
    assert [updated.path for updated in outcome.ignored] == ["dev.db", "notes"]
    assert repo.undo("ana", last=True).done == []
    repo.synapse("recover", ".env.b")
    assert repo.read(".env.b") == "B=2\n"


def test_undo_last_reports_an_ignored_file_whose_copy_is_damaged(box):
    repo = Recorded(box, {".gitignore": ".env\n"})
    repo.write("you", ".env", "KEY=1\n")
    repo.begin_turn("ana")
    repo.run("ana", "rm .env")
    damage(box, b"KEY=1\n", DAMAGES["empty"])
    assert left(repo.undo("ana", last=True)) == [(".env", "failed")]

"""`synapse-git diff`."""

import os
import pty
import subprocess

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.support.box import PROGRAMS


@pytest.mark.parametrize("object_format", ["sha1", "sha256"])
def test_a_writers_patch_has_all_their_changes_and_nobody_elses(box, object_format):
    files = {"a.txt": numbered(), "old.txt": numbered(30), "gone.txt": "x\n", "run.sh": "true\n", "d": "file\n"}
    repo = Recorded(box, files, f"--object-format={object_format}")
    repo.edit("you", "a.txt", "line 5\n", "by hand\n")
    repo.edit("ana", "a.txt", "line 6\n", "by ana\n")
    repo.run("ana", r"mv old.txt new.txt; rm gone.txt d; mkdir d; : >d/empty; chmod +x run.sh; printf '\0\377' >bin")
    repo.run("ana", r"""ln -s a.txt link; printf 'no end' >"$(printf 'odd \t"name')" """)
    repo.write("bob", "bob.txt", "bob\n")
    objects = repo.git("count-objects")

    patch = repo.synapse("diff", "ana")

    assert repo.git("count-objects") == objects
    assert "rename from old.txt" in patch
    repo.git("apply", "--cached", stdin=patch.encode())
    assert repo.git("show", ":a.txt") == numbered().replace("line 6\n", "by ana\n")
    assert [line for line in repo.status() if line[1] != " "] == ["MM a.txt", "?? bob.txt"]


def test_diff_without_a_writer_groups_changes_by_writer(box):
    repo = Recorded(box, {"a.txt": numbered(), "src/b.txt": "1\n2\n"})
    repo.edit("you", "a.txt", "line 1\n", "")
    repo.edit("claude-1/abc", "a.txt", "line 9\n", "x\ny\n")
    repo.run("claude-1", "rm src/b.txt")
    headings = [line for line in repo.synapse("diff").splitlines() if line.startswith("#")]
    assert headings == ["# claude-1: 2 files, +2 -3", "# you: 1 file, +0 -1"]
    assert box.synapse("diff", "--stat", "--json", "claude-1/abc").json()["writers"] == [
        {
            "writer": "claude-1/abc",
            "added": 2,
            "removed": 1,
            "files": [{"path": "a.txt", "status": "modified", "added": 2, "removed": 1, "others": ["you"]}],
        }
    ]
    for paths in (["--", "src"], ["src"], ["--", "*/b.*"]):
        stat = repo.synapse("diff", "--stat", *paths)
        assert "src/b.txt (gone)" in stat and "a.txt" not in stat
    mistyped = box.synapse("diff", "claude-9")
    assert mistyped.code == 2 and "Writers with changes: claude-1, you" in mistyped.err


def test_diff_commit_and_undo_skip_ignored_and_hidden_files(box):
    repo = Recorded(box, {".gitignore": ".env\n", "a": "1\n", "assumed": "1\n", "skipped": "1\n"})
    repo.git("update-index", "--assume-unchanged", "assumed")
    repo.git("update-index", "--skip-worktree", "skipped")
    repo.begin_turn("ana")
    repo.run("ana", "for f in .env assumed skipped; do echo secret >>$f; done; echo 2 >>a")
    assert "secret" not in repo.synapse("diff")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert "secret" not in repo.git("show")
    left_of_turn = [("a", "committed"), ("assumed", "failed"), ("skipped", "failed")]
    for outcome, left in ((repo.undo("ana"), []), (repo.undo("ana", last=True), left_of_turn)):
        assert (outcome.done, [(place.path, place.why) for place in outcome.left]) == ([], left)
    assert repo.git("ls-files", "-v", "assumed", "skipped") == "h assumed\nS skipped\n"


def test_a_file_without_a_copy_is_read_from_the_worktree(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.git("config", "synapse.history.exclude", "*.key")
    repo.write("ana", "b.key", "content\n")
    assert "+content" in repo.synapse("diff", "ana")
    assert [(one.path, one.why) for one in repo.undo("ana").left] == [("b.key", "no_copy")]
    assert [one.kept for one in repo.undo("ana", force=True).done] == [False]
    assert repo.status() == []


def test_a_terminal_gets_the_pager_and_the_colours_of_git(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.write("ana", "a", "2\n")
    repo.git("config", "core.pager", f"cat >{box.home}/paged")
    repo.git("config", "color.diff.new", "blue")
    outer, inner = pty.openpty()
    try:
        env = box.env | {"TERM": "xterm"}
        subprocess.run([PROGRAMS / "synapse-git", "diff", "ana"], stdout=inner, cwd=repo.root, env=env, check=True)
    finally:
        os.close(outer)
        os.close(inner)
    assert "\x1b[34m+" in (box.home / "paged").read_text()


def test_a_sandboxs_placeholders_and_modes_that_git_ignores_are_no_changes(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.git("config", "core.fileMode", "false")
    repo.run("ana", ": >.bashrc; chmod 444 .bashrc; echo 2 >>a; chmod +x a")
    patch = repo.synapse("diff", "ana")
    assert "+2" in patch and "mode" not in patch and ".bashrc" not in patch

"""Undo changes to a file that Git stores in another form."""

import shutil

import pytest

from tests.changes.recorded import Recorded, numbered


def test_undoing_a_rename_keeps_the_users_later_edit(box):
    repo = Recorded(box, {"f": numbered(), ".gitattributes": "[fg] text eol=crlf\n"})
    repo.run("you", "rm f; git checkout -q f")
    repo.begin_turn("ana")
    repo.run("ana", "mv f g")
    repo.run("you", r"printf 'MINE\r\n' >>g")
    assert not repo.undo("ana", turn=1).left
    assert repo.git("status", "--porcelain").split() == ["M", "f"]
    assert "MINE" in repo.read("f")


@pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")
def test_both_halves_of_a_rename_in_lfs_are_one_change(box):
    repo = Recorded(box, {"f": numbered()})
    repo.run("you", "git lfs install --skip-repo; git lfs track f g; git add --renormalize .; git add .")
    repo.run("you", "git commit -qm lfs")
    repo.begin_turn("ana")
    repo.run("ana", "mv f g")
    assert len(repo.undo("ana", turn=1, lists_changes=True, dry_run=True).changes) == 1


@pytest.mark.skipif(not shutil.which("git-lfs"), reason="git-lfs is not installed")
def test_the_users_edit_of_an_lfs_file_stays_theirs_after_an_undo(box):
    repo = Recorded(box, {"f": numbered()})
    repo.run("you", "git lfs install --skip-repo; git lfs track f; git add --renormalize .; git add .")
    repo.run("you", "git commit -qm lfs")
    repo.run("you", "echo MINE >>f")
    for line in ("first\n", "second\n"):
        repo.begin_turn("ana")
        repo.write("ana", "f", line + repo.read("f"))
    assert not repo.undo("ana", turn=2).left
    assert repo.read("f") == "first\n" + numbered() + "MINE\n"
    assert "diff --git a/f" in repo.synapse("diff", "you")

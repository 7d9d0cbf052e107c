"""Renames in letter case, on a disk that ignores it."""

import pytest

from tests.changes.recorded import Recorded, numbered
from tests.support.caseless_disk import caseless_directory

OLD = "src/button"
MINE = numbered() + "mine\n"
RENAMES = pytest.mark.parametrize(
    ("command", "new"),
    [
        ("git mv src/button src/Button", "src/Button"),
        ("mv src/button src/b; mv src/b src/Button", "src/Button"),
        ("git mv src s; git mv s Src", "Src/button"),
    ],
    ids=["git", "plain", "directory"],
)


@pytest.fixture
def repo(box):
    outside = box.cwd
    with caseless_directory(outside) as box.cwd:
        repo = Recorded(box, {OLD: numbered()}, "--template=")
        repo.write("you", OLD, MINE)
        repo.begin_turn("ana")
        yield repo
        box.cwd = outside


def texts(repo):
    return {path: content.decode() for path, (content, _) in repo.picture().items()}


@RENAMES
@pytest.mark.parametrize("last", [True, False], ids=["turn", "writer"])
def test_undo_gives_the_old_name_back_and_its_reversal_keeps_the_file(repo, command, new, last):
    repo.run("ana", command)
    outcome = repo.undo("ana", last=last)
    assert (outcome.left, texts(repo), repo.status()) == ([], {OLD: MINE}, [f" M {OLD}"])
    assert {done.path: done.result for done in outcome.done} == {OLD: "modified", new: "deleted"}
    repo.synapse("recover", "--undo", outcome.id, ".")
    # `recover` removes no directory, so that keeps its case.
    assert texts(repo) == {new.replace("Src", "src"): MINE}


@RENAMES
def test_a_commit_has_only_the_new_name_and_leaves_your_line(repo, command, new):
    repo.run("ana", command)
    repo.synapse("commit", "--of", "ana", "-m", "rename")
    assert repo.git("show", "--format=", "--name-status").split() == ["R100", OLD, new]
    assert (texts(repo), repo.status()) == ({new: MINE}, [f" M {new}"])


def test_a_committed_rename_can_be_undone(repo):
    repo.run("you", "git commit -qam mine")
    repo.run("ana", "git mv src/button src/Button")
    repo.run("ana", "git commit -qm rename")
    assert not repo.undo("ana", last=True, committed=True).left
    assert texts(repo) == {OLD: MINE}


@pytest.mark.parametrize("path", [".", "src/Button"])
def test_your_line_is_recovered_after_a_reset_of_the_rename(repo, path):
    repo.run("ana", "git mv src/button src/Button")
    repo.run("ana", "git reset -q --hard")
    repo.synapse("recover", path)
    assert repo.read(OLD) == MINE


def test_an_edit_below_a_directory_that_git_spells_differently_is_only_an_edit(repo):
    repo.run("you", "mv src s; mv s Src")
    repo.edit("ana", "Src/BUTTON", "line 2\n", "changed\n")
    assert [done.path for done in repo.undo("ana", last=True).done] == [OLD]
    assert texts(repo) == {"Src/button": MINE}


def test_two_files_stay_apart_if_only_the_setting_ignores_case(box):
    repo = Recorded(box, {OLD: numbered()})
    if (repo.root / "SRC").exists():
        pytest.skip("needs a disk that tells letter case apart")
    repo.git("config", "core.ignorecase", "true")
    repo.write("ana", "Src/button", "other\n")
    assert [done.path for done in repo.undo("ana").done] == ["Src/button"]
    assert texts(repo) == {OLD: numbered()}

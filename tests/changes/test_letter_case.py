"""Undo, commit and recover of renames that change only letter case, on a case-insensitive file system."""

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
def test_undo_restores_the_old_case_and_recover_keeps_the_file(repo, command, new, last):
    repo.run("ana", command)
    outcome = repo.undo("ana", last=last)
    assert (outcome.left, texts(repo), repo.status()) == ([], {OLD: MINE}, [f" M {OLD}"])
    assert {done.path: done.result for done in outcome.done} == {OLD: "modified", new: "deleted"}
    repo.synapse("recover", "--undo", outcome.id, ".")
    # `recover` does not remove directories, so the directory keeps its old case.
    assert texts(repo) == {new.replace("Src", "src"): MINE}


@RENAMES
def test_commit_takes_the_rename_and_leaves_the_users_line(repo, command, new):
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
def test_the_users_line_is_recovered_after_the_rename_is_reset(repo, path):
    repo.run("ana", "git mv src/button src/Button")
    repo.run("ana", "git reset -q --hard")
    repo.synapse("recover", path)
    assert repo.read(OLD) == MINE


def test_an_edit_through_a_differently_cased_path_is_not_a_rename(repo):
    repo.run("you", "mv src s; mv s Src")
    repo.edit("ana", "Src/BUTTON", "line 2\n", "changed\n")
    assert [done.path for done in repo.undo("ana", last=True).done] == [OLD]
    assert texts(repo) == {"Src/button": MINE}


def test_core_ignorecase_does_not_merge_files_on_a_case_sensitive_disk(box):
    repo = Recorded(box, {OLD: numbered()})
    if (repo.root / "SRC").exists():
        pytest.skip("needs a disk that tells letter case apart")
    repo.git("config", "core.ignorecase", "true")
    repo.write("ana", "Src/button", "other\n")
    assert [done.path for done in repo.undo("ana").done] == ["Src/button"]
    assert texts(repo) == {OLD: numbered()}

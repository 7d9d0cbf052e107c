"""Undo and commit after a directory was moved and replaced by a symbolic link to its new place."""

import pytest

from tests.changes.recorded import Recorded


@pytest.fixture
def repo(box):
    repo = Recorded(box, {"docs/a": "text\n"})
    repo.begin_turn("ana")
    repo.run("ana", "mv docs manual && ln -s manual docs")
    return repo


@pytest.mark.parametrize("last", [False, True])
def test_undo_brings_the_directory_back(repo, last):
    assert repo.undo("ana", last=last).left == []
    assert repo.picture() == {"docs/a": (b"text\n", False)} and repo.status() == []


def test_commit_includes_the_link_and_the_moved_directory(repo):
    repo.synapse("commit", "-m", "x", "--of", "ana")
    assert repo.git("ls-tree", "-r", "--name-only", "HEAD").split() == ["docs", "manual/a"]
    assert repo.status() == []

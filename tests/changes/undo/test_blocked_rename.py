"""A rename is undone as a whole, or not at all."""

import pytest

from tests.changes.recorded import Recorded, numbered


def test_a_rename_is_not_undone_if_the_old_name_is_taken(box):
    repo = Recorded(box, {"old": numbered()})
    repo.run("ana", "git mv old new")
    repo.edit("you", "new", "line 2", "yours")
    repo.write("you", "old/notes", "yours\n")
    before = repo.picture(), repo.status()
    outcome = repo.undo("ana")
    assert (outcome.done, [place.path for place in outcome.left]) == ([], ["old"])
    assert (repo.picture(), repo.status()) == before


@pytest.fixture
def renamed_after_commit(box):
    """In one turn, ana has edited `old`, committed it, renamed it to `new`, and created `created`."""
    repo = Recorded(box, {"old": numbered()})
    repo.begin_turn("ana")
    repo.edit("ana", "old", "line 3", "ana's")
    repo.run("ana", "git commit -qam edit")
    repo.run("ana", "mv old new")
    repo.write("ana", "created", "unrelated\n")
    return repo


def test_a_file_renamed_after_a_commit_is_not_offered_for_deletion(renamed_after_commit):
    repo = renamed_after_commit
    offers = repo.undo("ana", last=True, lists_changes=True).changes
    assert [offer.path for offer in offers] == ["created"]
    repo.undo("ana", last=True, changes=[offers[0].id])
    assert repo.status() == [" D old", "?? new"]


@pytest.mark.parametrize(("paths", "force"), [(["new"], False), (["new"], True), ([], True)])
def test_a_file_renamed_after_a_commit_is_not_deleted(renamed_after_commit, paths, force):
    repo = renamed_after_commit
    outcome = repo.undo("ana", *paths, last=True, force=force)
    assert "new" in [kept.path for kept in outcome.left]
    assert repo.read("new") == numbered().replace("line 3", "ana's")


@pytest.mark.parametrize("paths", [[], ["new"]])
def test_a_file_renamed_after_a_commit_gets_its_name_back_with_the_committed_changes(renamed_after_commit, paths):
    repo = renamed_after_commit
    repo.undo("ana", "created", last=True)
    repo.undo("ana", *paths, last=True, committed=True)
    assert (repo.status(), repo.read("old")) == ([" M old"], numbered())


def test_a_file_that_the_turns_created_committed_and_renamed_goes_with_the_committed_changes(box):
    repo = Recorded(box, {"other": numbered()})
    repo.begin_turn("ana")
    repo.write("ana", "old", "first\nsecond\n")
    repo.run("ana", "git add old && git commit -qm add")
    repo.run("ana", "mv old new")
    repo.undo("ana", last=True, committed=True)
    assert repo.status() == [" D old"]

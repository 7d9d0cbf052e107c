"""A rename is undone as a whole, or not at all."""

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

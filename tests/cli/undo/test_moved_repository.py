"""The edit history follows a repository whose folder is renamed."""

from tests.changes.undo.watched import Watched
from tests.support.waiting import settle


def test_a_turn_is_undone_after_the_repository_was_renamed(box, repo):
    work = Watched(box, ["a"])
    earlier = work.files()
    work.turn("echo more >>a && echo new >b")
    later = work.files()
    box.cwd = work.root = repo.rename(repo.with_name("renamed"))
    # Let the hub see the old folder vanish before it learns of the new one.
    settle(box)
    box.done("synapse-git", "undo")
    assert work.files() == earlier
    box.done("synapse-git", "redo")
    assert work.files() == later

"""An undo reverts a writer's changes to file modes and line endings, even in files with others' changes."""

from tests.changes.recorded import Recorded, numbered


def test_undo_restores_the_line_ending_of_the_users_line(box):
    repo = Recorded(box, {"a": numbered().replace("\n", "\r\n")})
    repo.edit("you", "a", "line 2", "yours")
    yours = repo.read("a")
    repo.write("ana", "a", yours.replace("\r\n", "\n").replace("line 9", "by ana"))
    assert repo.undo("ana").left == []
    assert repo.read("a") == yours


def test_undo_reverts_the_turns_chmod_and_keeps_the_users(box):
    repo = Recorded(box, {"a": numbered(), "b": numbered()})
    repo.begin_turn("ana")
    repo.run("ana", "chmod +x a && echo ana >>b")
    repo.run("you", "echo yours >>a && chmod +x b")
    assert repo.undo("ana", last=True).left == []
    assert repo.picture() == {"a": (f"{numbered()}yours\n".encode(), False), "b": (numbered().encode(), True)}

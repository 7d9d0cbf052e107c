"""An undo takes back what the writer did to a file's form, also where another's lines stay."""

from tests.changes.recorded import Recorded, numbered


def test_your_line_gets_its_line_end_back(box):
    repo = Recorded(box, {"a": numbered().replace("\n", "\r\n")})
    repo.edit("you", "a", "line 2", "yours")
    yours = repo.read("a")
    repo.write("ana", "a", yours.replace("\r\n", "\n").replace("line 9", "by ana"))
    assert repo.undo("ana").left == []
    assert repo.read("a") == yours


def test_the_last_turns_mode_goes_and_yours_stays(box):
    repo = Recorded(box, {"a": numbered(), "b": numbered()})
    repo.begin_turn("ana")
    repo.run("ana", "chmod +x a && echo ana >>b")
    repo.run("you", "echo yours >>a && chmod +x b")
    assert repo.undo("ana", last=True).left == []
    assert repo.picture() == {"a": (f"{numbered()}yours\n".encode(), False), "b": (numbered().encode(), True)}

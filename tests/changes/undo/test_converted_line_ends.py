"""Undo in files whose line ends Git converts."""

from tests.changes.recorded import Recorded, numbered


def test_a_later_edit_goes_back_to_the_old_name_with_its_file(box):
    repo = Recorded(box, {"f": numbered(), ".gitattributes": "[fg] text eol=crlf\n"})
    repo.run("you", "rm f; git checkout -q f")
    repo.begin_turn("ana")
    repo.run("ana", "mv f g")
    repo.run("you", r"printf 'MINE\r\n' >>g")
    assert not repo.undo("ana", turn=1).left
    assert repo.git("status", "--porcelain").split() == ["M", "f"]
    assert "MINE" in repo.read("f")

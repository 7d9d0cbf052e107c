"""Undoing a formatter after another writer has removed one of the committed lines that it reformatted."""

import pytest

from tests.changes.recorded import Recorded


@pytest.mark.parametrize("choice", [{}, {"turn": 1}])
@pytest.mark.parametrize("replacement", ["", "print(done)\n"])
def test_the_line_stays_removed_when_the_formatter_is_undone(box, replacement, choice):
    repo = Recorded(box, {"f.py": "low = min(1,2)\nhigh = max(3,4)\n"})
    repo.begin_turn("ana")
    repo.run("ana", "perl -pi -e 's/,/, /' f.py")
    repo.run("you", f"perl -pi -e 's/^high.*\\n/{replacement}/' f.py")
    assert not repo.undo("ana", **choice).left
    assert repo.read("f.py") == f"low = min(1,2)\n{replacement}"


def test_undo_succeeds_if_a_files_only_reformatted_line_was_removed(box):
    repo = Recorded(box, {"f.py": "top = 0\nlow = min(1,2)\n", "g.py": "high = max(3,4)\n"})
    repo.begin_turn("ana")
    repo.run("ana", "perl -pi -e 's/,/, /' f.py g.py")
    repo.run("you", "echo 'top = 0' >f.py")
    assert not repo.undo("ana", turn=1).left
    assert (repo.read("f.py"), repo.read("g.py")) == ("top = 0\n", "high = max(3,4)\n")

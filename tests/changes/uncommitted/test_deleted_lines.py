"""Test an uncommitted line that another writer has deleted.

A deleted line disappears from its writer's diff, while a line that was replaced stays in it.
"""

import pytest

from tests.changes.recorded import Recorded


def test_a_line_added_further_down_does_not_count_as_a_replacement(box):
    repo = Recorded(box, {"f": "old\n"})
    repo.write("ana", "new.py", "print(debug)\nkept = 1\n")
    repo.edit("ben", "new.py", "kept = 1\n", "kept = 1\nmore = 2\n")
    repo.edit("ben", "new.py", "print(debug)\n", "")
    patch = repo.synapse("diff", "ana")
    assert "+kept" in patch and "debug" not in patch


@pytest.mark.parametrize("neighbour", ["top = 1\n", "end = 3\n"])
@pytest.mark.parametrize("deletes_first", [True, False])
def test_a_separate_adjacent_edit_does_not_count_as_a_replacement(box, neighbour, deletes_first):
    repo = Recorded(box, {"f.py": "top = 1\nend = 3\n"})
    repo.write("ana", "f.py", "import os\ntop = 1\nprint(debug)\nend = 3\n")
    written = repo.read("f.py")
    edits = [(neighbour, "more = 2\n"), ("print(debug)\n", "")]
    if deletes_first:
        edits.reverse()
    for old, new in edits:
        repo.edit("ben", "f.py", old, new)
    patch = repo.synapse("diff", "ana")
    assert "+import os" in patch and "debug" not in patch
    repo.undo("ben")
    assert repo.read("f.py") == written


def test_a_deleted_line_that_came_back_can_be_rewritten(box):
    repo = Recorded(box, {"f.py": "top = 1\n"})
    repo.write("ana", "f.py", "import os\ntop = 1\nprint(debug)\n")
    repo.edit("ben", "f.py", "print(debug)\n", "")
    repo.undo("ben")
    repo.edit("ben", "f.py", "print(debug)\n", "print(top)\n")
    assert "+print(debug)" in repo.synapse("diff", "ana")

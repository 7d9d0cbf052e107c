"""An uncommitted line that another writer has deleted."""

from tests.changes.recorded import Recorded


def test_a_line_of_the_deleter_further_down_is_no_replacement(box):
    repo = Recorded(box, {"f": "old\n"})
    repo.write("ana", "new.py", "print(debug)\nkept = 1\n")
    repo.edit("ben", "new.py", "kept = 1\n", "kept = 1\nmore = 2\n")
    repo.edit("ben", "new.py", "print(debug)\n", "")
    patch = repo.synapse("diff", "ana")
    assert "+kept" in patch and "debug" not in patch

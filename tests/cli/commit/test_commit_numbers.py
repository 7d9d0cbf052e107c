"""`commit` warns of a new file whose sequence number is taken."""

from tests.changes.recorded import Recorded


def test_a_note_appears_only_if_a_unique_number_is_duplicated(box):
    committed = ["shop/0002_paid.py", "blog/0001_start.py", "db/3_a.up.sql", "cases/1-a.txt", "cases/1-b.txt"]
    repo = Recorded(box, dict.fromkeys(committed, "old\n"))
    for path in ("shop/0002_colour.py", "blog/0002_tags.py", "db/3_a.down.sql", "cases/1-c.txt"):
        repo.write("ana", path, "new\n")
    said = repo.synapse("commit", "-m", "x", "--of", "ana")
    assert said.count("same number") == 1
    assert "shop/0002_colour.py has the same number as shop/0002_paid.py" in said

"""What `undo` does to the files, the index and the history."""

import os

import pytest

from tests.changes.recorded import Recorded, numbered

pytestmark = pytest.mark.quick


def left(outcome):
    return [(one.path, one.why, one.line, [*one.writers]) for one in outcome.left]


def test_undo_removes_every_kind_of_change_and_recover_restores_the_writers(box):
    repo = Recorded(box, {"a.txt": numbered(), "dir/gone": "x\n", "run.sh": "true\n", "d": "file\n", "bin": "\0"})
    repo.edit("you", "a.txt", "line 5\n", "by hand\n")
    clean = repo.picture()
    repo.edit("ana", "a.txt", "line 6\n", "by ana\n")
    repo.run("ana", r"rm -r dir; mkdir -p n/m; : >n/m/empty; chmod +x run.sh; printf '\0\1' >bin; ln -s a.txt link")
    files, owners = repo.picture(), repo.synapse("diff")

    outcome = repo.undo("ana")

    assert repo.picture() == clean and not (repo.root / "n").exists()
    assert "ana" not in repo.synapse("diff") and "+by hand" in repo.synapse("diff", "you")
    assert "still deleted" not in repo.synapse("recover", *(one.path for one in outcome.done))
    assert (repo.picture(), repo.synapse("diff")) == (files, owners)


def test_undo_reverses_replacing_a_file_with_a_directory_and_vice_versa(box):
    repo = Recorded(box, {"d": "file\n", "e/f": "inner\n"})
    repo.run("ana", "rm -r d e; mkdir d; echo x >d/x; echo y >e")
    assert repo.undo("ana").left == []
    assert repo.status() == []


def test_nothing_is_undone_while_another_writer_builds_on_a_part(box):
    repo = Recorded(box, {"a.py": numbered()})
    repo.edit("ana", "a.py", "line 2\n", "x = 1\n")
    repo.edit("ana", "a.py", "line 5\n", "line 5\ndef f():\n    pass\n")
    repo.edit("ana", "a.py", "line 9\n", "line 9\nentry of ana\n")
    repo.edit("bob", "a.py", "x = 1", "x = 2")
    repo.edit("bob", "a.py", "    pass\n", "    pass\n    return\n")
    repo.edit("bob", "a.py", "entry of ana\n", "entry of ana\nentry of bob\n")
    before = repo.read("a.py")

    assert left(repo.undo("ana")) == [("a.py", "built_on", 2, ["bob"]), ("a.py", "built_on", 6, ["bob"])]

    assert repo.read("a.py") == before
    repo.undo("bob")
    assert "x = 1" in repo.read("a.py")
    repo.undo("ana")
    assert repo.status() == []


def test_force_removes_lines_that_another_writer_builds_on(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.write("ana", "a", "1\ndef f():\n")
    repo.write("bob", "a", "1\ndef f():\n    pass\n")
    assert repo.undo("ana", force=True).left == []
    assert repo.read("a") == "1\n    pass\n"


def test_an_ambiguous_change_is_undone_only_if_its_file_is_named(box):
    repo = Recorded(box, {"a": "1\n"})
    repo.run(("ana", "bob"), r"echo two >>a; printf '\0' >bin")
    assert repo.undo("ana").done == repo.undo("bob").done == []
    assert repo.status() == [" M a", "?? bin"]
    repo.undo("bob", "a", "bin")
    assert repo.status() == []


def test_undoing_a_file_deletion_restores_another_writers_edit(box):
    repo = Recorded(box, {"a": numbered()})
    repo.edit("ana", "a", "line 3\n", "")
    repo.run("bob", "rm a")
    assert left(repo.undo("ana")) == [("a", "built_on", 0, ["bob"])]
    repo.undo("bob")
    assert "-line 3" in repo.synapse("diff", "ana") and repo.synapse("diff", "bob") == ""


def test_undo_gives_an_overwritten_version_back_to_its_writer(box):
    repo = Recorded(box, {"a": numbered()})
    repo.run("you", r"echo by hand >>a; printf '\0mine' >picture")
    files, yours = repo.picture(), repo.synapse("diff")
    repo.run("ana", r"echo generated >a; printf '\0generated' >picture")
    repo.run("ana", "echo more >>a")
    assert repo.undo("ana").left == []
    assert (repo.picture(), repo.synapse("diff")) == (files, yours)


def test_undo_unstages_only_the_undone_lines(box):
    repo = Recorded(box, {"part": numbered(), "whole": numbered(), "gone": "x\n"})
    for path in ("part", "whole"):
        repo.edit("you", path, "line 2\n", "staged\n")
        repo.edit("ana", path, "line 3\n", "by ana\n")
    repo.run("ana", "echo new >new; rm gone; git add -A")
    repo.edit("you", "part", "line 9\n", "unstaged\n")
    repo.edit("ana", "part", "by ana\n", "by ana, again\n")
    repo.undo("ana")
    assert repo.status() == ["MM part", "M  whole"]
    assert repo.git("show", ":part") == repo.read("whole") == numbered().replace("line 2\n", "staged\n")


def test_undo_preserves_line_endings_filters_and_permissions(box):
    files = {".gitattributes": "crlf text\n*.rot filter=rot\n", "crlf": "1\r\n2\r\n3\r\n", "end": "1\n2"}
    repo = Recorded(box, files)
    for direction in ("clean", "smudge"):
        repo.git("config", f"filter.rot.{direction}", "tr a-z n-za-m")
    repo.run("you", "echo base >a.rot; cp a.rot b.rot; git add .; git commit -qm rot; chmod 600 crlf")
    repo.run("ana", r"printf '1\r\n3\r\n' >crlf; rm b.rot; printf '\nana\n' >>end")
    repo.run("you", r"printf 'you\r\n' >>crlf; echo you >>a.rot; echo you >>end")
    repo.run("ana", "echo ana >>a.rot")
    repo.undo("ana")
    contents = [repo.read(path) for path in ("crlf", "a.rot", "b.rot", "end")]
    assert contents == ["1\r\n2\r\n3\r\nyou\r\n", "base\nyou\n", "base\n", "1\n2\nyou\n"]
    assert os.stat(repo.root / "crlf").st_mode & 0o777 == 0o600
    repo.undo("you")
    assert repo.status() == []


def test_undo_last_goes_back_to_the_start_of_the_last_turn(box):
    repo = Recorded(box, {"a": numbered()})
    repo.begin_turn("ana")
    repo.edit("ana", "a", "line 2\n", "first try\n")
    repo.write("ana", "old", "a file of the first turn\n")
    first_turn = repo.picture()
    repo.begin_turn("ana")
    repo.edit("ana", "a", "first try\n", "second try\n")
    repo.edit("you", "a", "line 9\n", "by hand\n")
    repo.edit("ana", "a", "line 5\n", "")
    repo.run("ana", "rm old; echo new >new")
    second_turn = repo.picture()

    outcome = repo.undo("ana", last=True)

    assert repo.picture() == first_turn | {"a": (first_turn["a"][0].replace(b"line 9", b"by hand"), False)}
    own = repo.synapse("diff", "ana")
    assert "+first try" in own and "+a file of the first turn" in own and "by hand" not in own
    again = repo.undo("ana", last=True)
    assert (again.done, again.left, again.earlier_turn) == ([], [], 1)
    repo.synapse("recover", *(one.path for one in outcome.done))
    assert repo.picture() == second_turn


def test_undo_last_keeps_the_changes_that_the_turn_committed(box):
    repo = Recorded(box, {"a": numbered(), "b": numbered()})
    repo.edit("you", "a", "line 9\n", "by hand\n")
    repo.begin_turn("ana")
    for path in "ab":
        repo.edit("ana", path, "line 2\n", "committed\n")
    repo.synapse("commit", "-m", "x", "--of", "ana")
    committed = repo.picture()
    repo.edit("ana", "a", "line 5\n", "uncommitted\n")
    repo.undo("ana", last=True)
    assert repo.picture() == committed

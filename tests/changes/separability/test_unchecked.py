"""Test what `commit`, `undo` and `split` report and allow when they divide a file that no parser has checked."""

import json

import pytest

from tests.changes.recorded import numbered
from tests.changes.separability.samples import BROKEN, NEWER, TIED, UNPARSED
from tests.changes.separability.shared_files import appended, versions, written

APART = "A+one|two|B+three"
FILES = {
    "a.rb": APART,
    "broken.py": BROKEN + APART,
    "defines.c": "int a;|A+int gross;",
    "uses.c": "int b;|B+long c = gross;",
    "newer.py": NEWER + APART,
    "notes.md": APART,
    "unrelated.yml": "a: 1|B+port: 2",
}
UNCHECKED = ["a.rb", "broken.py", "defines.c", "uses.c"]
COMMIT, UNDO, SPLIT = ["commit", "-m", "x", "--of", "bob"], ["undo", "ana"], ["split", "new", "--of", "ana"]


def guarded(box, files):
    repo = written(box, files)
    repo.synapse("install")
    return repo


@pytest.mark.parametrize("command", [COMMIT, UNDO, SPLIT])
def test_one_note_lists_the_files_not_checked_for_undefined_names(box, command):
    said = guarded(box, FILES).synapse(*command)
    (note,) = [line for line in said.splitlines() if "check for undefined names" in line]
    assert [path for path in FILES if path in note] == UNCHECKED


@pytest.mark.parametrize("command", [COMMIT, [*UNDO, "--dry-run"]])
def test_json_output_lists_the_unchecked_files(box, command):
    assert json.loads(guarded(box, FILES).synapse(*command, "--json"))["unchecked"] == UNCHECKED


@pytest.mark.parametrize(("tests", "is_noted"), [("true", False), ("false", True)])
def test_the_note_is_omitted_after_tests_pass_with_alone(box, tests, is_noted):
    box.env["TMPDIR"] = str(box.home)
    repo = guarded(box, {"a.rb": APART})
    box.synapse("alone", "--of", "bob", "--", tests)
    assert ("check for undefined names" in repo.synapse(*COMMIT)) == is_noted


def test_there_is_no_note_if_no_file_is_divided(box):
    repo = guarded(box, {"a.rb": APART})
    assert "note" not in repo.synapse("undo", "bob")
    assert "note" not in repo.synapse("commit", "-m", "x", "--of", "ana")


@pytest.mark.parametrize("command", [COMMIT, UNDO, SPLIT])
def test_force_divides_adjacent_changes(box, command):
    repo = guarded(box, UNPARSED)
    refused = box.synapse(*command)
    assert refused.code == 1 and ("--force" in refused.text) == (command is not UNDO)
    repo.synapse(*command, "--force")
    for path, marked in UNPARSED.items():
        result = repo.git("show", f"HEAD:{path}") if command is COMMIT else repo.read(path)
        assert result == versions(marked)[3]


def test_force_does_not_separate_an_elsif_from_its_if(box):
    guarded(box, {"a.rb": TIED["elsif.rb"]})
    assert box.synapse(*COMMIT, "--force").code == 1


def test_a_refused_undo_advises_undoing_later_writers_in_a_working_order(box):
    repo = appended(box, ["ana", "bob", "cy"])
    repo.synapse("install")
    for _ in ("cy", "bob"):
        refused = box.synapse(*UNDO)
        box.done("sh", "-c", refused.out.partition("try again: ")[2].splitlines()[0])
    assert repo.read("a b.rb") == numbered() + "step_0\n"


def test_the_last_writer_can_be_undone_after_a_forced_undo(box):
    repo = appended(box, ["ana", "bob", "cy"])
    repo.undo("ana", force=True)
    assert repo.undo("cy").left == []
    assert repo.read("a b.rb") == numbered() + "step_1\n"


def test_a_turn_whose_line_was_written_again_is_not_undone_halfway(box):
    repo = appended(box, ["ana"])
    repo.write("ana", "other.txt", "new\n")
    repo.begin_turn("ana")
    repo.edit("ana", "a b.rb", "line 12\nstep_0\n", "")
    repo.edit("ana", "a b.rb", "line 1\n", "line 1\nline 12\nstep_0\n")
    before = repo.picture()
    assert repo.undo("ana", turn=1).refused and repo.picture() == before

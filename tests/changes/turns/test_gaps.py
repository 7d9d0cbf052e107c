"""`commit --turn` never silently omits a part of the turn."""

import re

import pytest

from tests.changes.recorded import Recorded, numbered

COMMIT = ("commit", "-m", "first", "--of", "ana", "--turn", "1")
NEW = "printf 'apple pie\\nberry jam\\n' >new.txt"


def after_turns(box, first, *later):
    """Return a repository in which ana has run each script as one turn. " THEN " separates the calls of a turn."""
    repo = Recorded(box, {"a.txt": numbered(), "b.txt": "other\n", "code.txt": "old\n"})
    for script in (f"echo changed >code.txt; {first}", *later):
        repo.begin_turn("ana")
        for call in script.split(" THEN "):
            repo.run("ana", call)
    return repo


@pytest.mark.parametrize(
    "scripts",
    [
        (NEW, "mkdir tests; mv new.txt tests"),
        (NEW, "cp new.txt moved.txt THEN rm new.txt"),
        (NEW, "mv new.txt moved.txt; echo more >>moved.txt"),
        (NEW, "mv new.txt moved.txt", "mv moved.txt again.txt"),
        (NEW, "cat new.txt >>b.txt; rm new.txt"),
        (NEW, "mv new.txt moved.txt THEN echo another >new.txt"),
        (r"printf 'x\0' >new.bin", "mv new.bin moved.bin"),
        ("touch empty", "mv empty moved"),
        ("echo apple pie >>a.txt", "git mv a.txt moved.txt"),
        ("echo apple pie >>a.txt", "git checkout -q a.txt; echo apple pie >>b.txt"),
        ("sed 3d a.txt >x; mv x a.txt", "mv a.txt moved.txt"),
        ("mv a.txt moved.txt", "mv moved.txt again.txt"),
    ],
)
def test_a_partly_moved_turn_is_committed_only_together_with_the_move(box, scripts):
    repo = after_turns(box, *scripts)
    refused = box.synapse(*COMMIT)
    assert refused.code == 1, refused.text
    repo.synapse(*COMMIT, *re.findall("Add (.*) to commit them together", refused.err)[0].split())
    assert repo.status() == []


def test_the_other_files_can_be_committed_after_the_user_moves_one(box):
    repo = after_turns(box, NEW)
    repo.run("you", "mv new.txt moved.txt")
    assert "from new.txt to moved.txt" in box.synapse(*COMMIT).err
    repo.synapse(*COMMIT, "--", "code.txt")
    assert repo.status() == ["?? moved.txt"]


def test_commit_reports_a_file_that_a_later_turn_deleted(box):
    after_turns(box, NEW, "rm new.txt")
    ended = box.synapse(*COMMIT)
    assert ended.code == 0 and "new.txt" in ended.err


@pytest.mark.parametrize(
    "scripts",
    [
        (NEW, "cp new.txt copy.txt"),
        (f"{NEW} THEN mv new.txt moved.txt", "echo more >>b.txt"),
        (f"{NEW} THEN git add new.txt; git commit -qm new", "mv new.txt moved.txt"),
    ],
)
def test_a_complete_turn_is_committed_without_a_warning(box, scripts):
    after_turns(box, *scripts)
    ended = box.synapse(*COMMIT)
    assert (ended.code, ended.err) == (0, "")

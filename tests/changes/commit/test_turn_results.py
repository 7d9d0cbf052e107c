"""`commit --turn` commits a file as that turn left it."""

import random

import pytest

from tests.changes.recorded import Recorded

BASE = "import os\n"
TOTAL = "def total(prices):\n    net = sum(prices)\n    return net\n"
ROUNDED = TOTAL.replace("return net", "return round(net, 2)")
OTHER = "def home():\n    path = os.getcwd()\n    return path\n"


def after_turns(box, *versions, end="\n"):
    repo = Recorded(box, {"a.py": BASE})
    repo.git("config", "core.autocrlf", str(end != "\n"))
    for version in versions:
        repo.begin_turn("ana")
        repo.write("ana", "a.py", (BASE + version).replace("\n", end))
    return repo


def commit(box, turn, *options):
    return box.synapse("commit", "-m", "turn", "--of", "ana", "--turn", str(turn), *options)


@pytest.mark.parametrize(("first", "second", "end"), [(TOTAL, ROUNDED, "\r\n"), ("a\0", "b\0", "\n")])
def test_committing_lines_that_a_later_turn_rewrote_needs_force(box, first, second, end):
    repo = after_turns(box, first, second, end=end)
    refused = commit(box, 1)
    assert refused.code == 1 and "--force" in refused.err
    assert commit(box, 1, "--force").code == 0
    assert repo.git("show", "HEAD:a.py") == BASE + first
    assert commit(box, 2).code == 0 and repo.status() == []


@pytest.mark.parametrize("later", [OTHER + TOTAL, (TOTAL + OTHER).replace("    ", "\t")], ids=["moved", "indented"])
def test_lines_that_were_only_moved_or_reindented_need_no_force(box, later):
    repo = after_turns(box, TOTAL + OTHER, later)
    assert commit(box, 1).code == 0
    assert repo.git("show", "HEAD:a.py") == BASE + TOTAL + OTHER
    assert commit(box, 2).code == 0 and repo.status() == []


@pytest.mark.parametrize("later", [[TOTAL], [ROUNDED], [TOTAL, TOTAL + OTHER]])
def test_a_line_deleted_by_a_later_turn_is_never_committed(box, later):
    repo = after_turns(box, TOTAL + "TOKEN = 'private'\n", *later)
    assert "deleted them: lines in a.py" in commit(box, 1, "--force").err
    assert repo.git("show", "HEAD:a.py") == BASE + TOTAL


def test_a_committed_turn_does_not_block_later_turns_of_a_binary_file(box):
    repo = after_turns(box, "a\0", "b\0", "c\0")
    assert commit(box, 1, "--force").code == 0
    assert "uncommitted ones of turn 2." in commit(box, 3).err
    assert commit(box, 2, "--force").code == 0
    last = commit(box, 3)
    assert "cannot be divided" not in last.err and repo.status() == []


def test_an_omitted_line_does_not_block_committing_the_next_turn(box):
    token = "TOKEN = 'private'\n"
    repo = after_turns(box, token + TOTAL, token + ROUNDED, ROUNDED.replace("2", "3"))
    assert [commit(box, turn, "--force").code for turn in (1, 2)] == [0, 0]
    assert repo.git("show", "HEAD:a.py") == BASE + ROUNDED


def test_a_block_that_was_later_moved_and_edited_is_committed_whole(box):
    rest = OTHER + "A = 1\nB = 2\n"
    repo = after_turns(box, TOTAL + rest, rest + ROUNDED)
    assert commit(box, 1, "--force").code == 0
    assert repo.git("show", "HEAD:a.py") == BASE + TOTAL + rest
    assert [row["writer"] for row in box.synapse("diff", "--json").json()["writers"]] == ["ana"]


def test_the_users_edits_during_the_turn_are_not_committed(box):
    repo = after_turns(box, TOTAL)
    repo.edit("you", "a.py", BASE, "# mine\n" + BASE)
    repo.edit("ana", "a.py", TOTAL, TOTAL + OTHER)
    repo.begin_turn("ana")
    repo.edit("ana", "a.py", OTHER, OTHER + "LATER = 1\n")
    assert commit(box, 1, "--force").code == 0
    assert repo.git("show", "HEAD:a.py") == BASE + TOTAL + OTHER


def test_random_turns_are_committed_oldest_first(box):
    chance = random.Random(1)
    lines, versions = [], []
    for turn in range(6):
        lines.insert(chance.randint(0, len(lines)), f"name{turn} = [{turn}]\n")
        at = chance.randrange(len(lines))
        lines[at] = lines[at].replace("]", f", {turn}]")
        versions.append("".join(lines))
    repo = after_turns(box, *versions)
    for turn, version in enumerate(versions, 1):
        assert commit(box, turn, "--force").code == 0
        assert repo.git("show", "HEAD:a.py") == BASE + version


def test_a_turn_that_renames_the_users_new_file_commits_only_its_lines(box):
    repo = Recorded(box, {"other": "other\n"})
    repo.write("you", "notes.py", "first = 1\nlast = 2\n")
    repo.begin_turn("ana")
    repo.edit("ana", "notes.py", "last", "added = 3\nlast")
    repo.run("ana", "mv notes.py moved.py")
    repo.synapse("commit", "--of", "ana", "--turn", "1", "-m", "Add")
    assert repo.git("show", "HEAD:moved.py") == "added = 3\n"

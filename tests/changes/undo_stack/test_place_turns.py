"""Test `turns -- PATH:LINE`, which finds the turn that wrote a line."""

import json

import pytest

from tests.changes.recorded import Recorded, numbered


def turns_at(repo, *places):
    return [row["turn"] for row in json.loads(repo.synapse("turns", "--json", "--", *places))["turns"]]


def test_a_line_keeps_its_turn_through_commits_renames_formatting_and_corrections(box):
    repo = Recorded(box, {"a": numbered(), "b": "b\n"})
    for old, new in (("line 2\n", "name = 'x'\n"), ("line 5\n", "size = 10\n"), ("line 9\n", "")):
        repo.begin_turn("ana")
        repo.edit("ana", "a", old, new)
    repo.run("you", "git commit -qam work")
    repo.begin_turn("ana")
    repo.run("ana", "git mv a 'c [1]'")
    repo.edit("ana", "c [1]", "name = 'x'", '  name = "x"')
    repo.edit("you", "c [1]", "size = 10", "size = 25")
    repo.edit("you", "c [1]", "line 1\n", "mine\nline 1\n")
    for _ in ("uncommitted", "committed"):
        found = {lines: turns_at(repo, f"c [1]:{lines}") for lines in ("1", "3", "4", "6", "9", "1-6")}
        assert found == {"1": [], "3": [1], "4": [], "6": [2], "9": [3], "1-6": [1, 2]}
        assert (turns_at(repo, "c [1]"), turns_at(repo, "b")) == ([1, 2, 3, 4], [])
        repo.run("you", "git commit -qam more --allow-empty")


def test_after_an_undo_a_line_has_its_earlier_turn(box):
    repo = Recorded(box, {"a": "size = 0\r\n"})
    for size in (1, 2):
        repo.begin_turn("ana")
        repo.write("ana", "a", f"size = {size}\r\n")
    for number in (2, 1):
        assert turns_at(repo, "a:1") == [number]
        repo.undo("ana", turn=number)
    assert turns_at(repo, "a:1") == []
    assert "+size = 2" in repo.synapse("diff", "2")


@pytest.mark.parametrize("formatter", ["ana", "you"])
@pytest.mark.parametrize(
    ("written", "formatted"),
    [
        ('made = function(u) { return set("At",201) }\n', "made = function (u) {\n  return set('At', 201);\n};\n"),
        ("send(code=201, body=text)\n", "send(\n    code=201,\n    body=text,\n)\n"),
        ("send(\n  201,\n  text\n)\n", "send(201, text);\n"),
        ("add = x => x+201\n", "add = (x) => x + 201;\n"),
    ],
    ids=["block", "arguments", "joined", "arrow"],
)
def test_wrapping_does_not_hide_the_turn_that_wrote_the_words(box, formatter, written, formatted):
    repo = Recorded(box, {"a": "end\n"})
    repo.begin_turn("ana")
    repo.write("ana", "a", f"{written}end\n")
    repo.begin_turn("ana")
    repo.write(formatter, "a", f"{formatted}\nend\n")
    count = formatted.count("\n")
    for lines in (*range(1, count + 1), f"1-{count + 2}"):
        assert turns_at(repo, f"a:{lines}") == [1], lines
    if count > 1:
        repo.edit("you", "a", "201", "200")
        assert turns_at(repo, "a:2") == [1]


def test_a_turn_gets_a_line_by_adding_a_call_or_wrapping_old_code(box):
    """Wrapping a line counts here because no other turn has written that line."""
    repo = Recorded(box, {"a": "size = 0\nsend(code, body)\n"})
    for old, new in (("0", "count"), ("count", "count()"), ("code, body", "\n  code,\n  body\n")):
        repo.begin_turn("ana")
        repo.edit("ana", "a", old, new)
    assert (turns_at(repo, "a:1"), turns_at(repo, "a:3")) == ([2], [3])


def test_turns_reports_that_the_user_has_since_changed_the_line(talk):
    talk.turn("cut", ("a", "line 5", "name = 'x'\nreturn h.slice(7);"), "git commit -qam work")
    talk.save("a", "name = 'x'\nreturn h.slice(7);", '  name = "x"\nreturn h.slice(7).trim();')
    assert "You have changed a:6 since" in talk.press("turns", "--", "a:6")
    assert "You have changed" not in talk.press("turns", "--", "a:5")

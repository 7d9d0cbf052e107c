"""`diff`, `undo`, `redo` and `commit` take the same names for turns."""

import pytest

from synapse_git.base.errors import UsageError
from synapse_git.cli.common import turn_names


@pytest.mark.parametrize("typed", ["3,5,6", "3, 5, 6", "5-6,3", "6 3 5-6"])
def test_lists_and_ranges_name_the_same_turns(typed):
    assert turn_names.parse(typed.split()).numbers == [3, 5, 6]


@pytest.mark.parametrize("word", ["", "0", "3,,5", "5-3", "1,3-", "1-5000", "9" * 30, "x", "٣"])
def test_a_bad_name_is_refused(word):
    with pytest.raises(UsageError):
        turn_names.parse([word])


def test_redo_accepts_the_same_arguments_as_its_undo(talk):
    talk.three_turns()
    for typed, left in (("1,3", ["TWO"]), ("claude-1 2-", ["ONE"]), ("--turn 1-2", ["THREE"]), ("claude-1", [])):
        talk.press("undo", *typed.split())
        assert talk.changed() == left
        talk.press("redo", *typed.split())
        assert talk.changed() == ["ONE", "TWO", "THREE"]


def test_redo_brings_back_just_the_named_turns_of_several_undos(talk):
    talk.three_turns()
    talk.press("undo")
    talk.press("undo", "1-2")
    talk.press("redo", "2,3")
    assert talk.changed() == ["TWO", "THREE"]


def test_diff_and_commit_take_several_turns(box, talk):
    talk.three_turns()
    shown = talk.press("diff", "1,3")
    talk.press("commit", "-m", "two turns", "1,3")
    for patch in (shown, box.done("git", "show")):
        assert "+ONE" in patch and "+THREE" in patch and "+TWO" not in patch


def test_a_pasted_location_selects_a_line_unless_it_names_a_file(talk):
    talk.three_turns()
    for place in ("a:15:5", "a:15:5:", "a#L15", "a#L14-L16"):
        talk.press("undo", "--", place)
        assert talk.changed() == ["ONE", "THREE"]
        talk.follow(talk.press("redo", "--", place, code=1))
    talk.turn("odd names", "echo x >'a#L15'; echo x >1,3")
    talk.press("undo", "--", "a#L15")
    talk.follow(talk.press("undo", "1,3", code=2))
    assert talk.changed() == ["ONE", "TWO", "THREE"]
    assert not (talk.root / "a#L15").exists() and not (talk.root / "1,3").exists()


def test_a_turn_number_of_an_earlier_agent_gets_a_suggested_command(talk, claude):
    talk.three_turns()
    talk.agent.exit()
    talk.turn("next day", ("sub/b", "line 2", "NEW"), agent=claude("morning"))
    assert "synapse-git diff claude-1 3" in talk.press("diff", "3", code=2)
    talk.follow(talk.press("undo", "3", code=2))
    assert talk.changed() == ["ONE", "TWO"]

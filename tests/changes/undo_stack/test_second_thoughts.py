"""Test redoing only a part of an undo (one of its turns or files), and redoing it after a commit."""

import pytest

LIMIT = r"printf 'def limit():\n    name = 1\n    size = 10\n    return size\n' >limit.py"


def test_redo_restores_each_lines_writer_after_the_undo_is_committed(talk):
    talk.turn("limit", LIMIT, ("a", "line 2", "AGENT"))
    talk.save("limit.py", "    size = 10", "    size = 25")
    talk.by_hand("git add -A; git commit -qm limit")
    talk.press("undo", "--committed", "--with-corrections")
    talk.by_hand("git commit -qam 'no limit'")
    talk.agent.heard_by_next_call()
    talk.press("redo", "1")
    yours, agents = talk.press("diff", "you"), talk.press("diff", "claude-1")
    assert "+    size = 25" in yours and "AGENT" not in yours and "+def" not in yours
    assert "-line 2\n+AGENT" in agents and "+def limit" in agents
    assert "the user changed a" not in talk.agent.heard_by_next_call()
    talk.follow(talk.press("undo", code=1))
    assert talk.box.done("git", "status", "-s") == ""


def test_one_turn_of_an_undo_is_redone_only_if_independent(talk):
    talk.turn("limit", LIMIT)
    talk.save("limit.py", "    size = 10", "    size = 25")
    talk.turn("double", ("limit.py", "    return size", "    return 2 * size"), ("a", "line 2", "LATER"))
    shown = talk.answering("y", "undo", "1")
    assert "3 |     size = 25" in shown and "4 |     return 2 * size" in shown and "name = 1" not in shown
    assert "cannot come back without turn 1" in talk.press("redo", "2", code=1)
    assert talk.box.done("git", "status", "-s") == ""
    assert talk.press("redo", "1").split("\n")[1:] == ["  limit.py", ""]
    assert (talk.changed("limit.py")[2:], talk.changed()) == (["    size = 25", "    return size"], [])
    refusal = talk.press("undo", "claude-1", code=1)
    assert "limit.py:3" in refusal
    talk.follow(refusal)
    assert talk.box.done("git", "status", "-s") == ""


def test_redo_by_path_restores_both_halves_of_a_rename(talk):
    talk.turn("tidy", "mv sub/b c", ("a", "line 2", "NEW"))
    assert "c: moved back to sub/b" in talk.press("undo")
    assert "a part of turn 1" in talk.press("redo", "1", "--", "sub")
    assert talk.box.done("git", "status", "-s") == " D sub/b\n?? c\n"
    assert "partly undone" in talk.press("turns")
    talk.press("redo")
    assert "a part of turn 1" in talk.press("undo", "--", "a")
    assert "synapse-git diff 1\n" in talk.press("turns")


def test_redoing_one_turn_does_not_remove_a_line_the_user_added(talk):
    talk.turn("wrap", ("a", "line 5", "BEGIN\nline 5"), ("a", "line 6", "line 6\nEND"))
    talk.turn("rename", ("a", "BEGIN", "START"))
    talk.press("undo", "1-2")
    talk.save("a", "line 5", "line 5\nMINE")
    refusal = talk.press("redo", "2", code=1)
    assert talk.changed() == ["MINE"]
    talk.follow(refusal)
    assert talk.changed() == ["START", "MINE", "END"]


def test_redoing_one_turn_leaves_committed_lines_as_the_undo_left_them(talk):
    talk.turn("first", ("a", "line 5", "COMMITTED"), "git commit -qam part", ("a", "line 15", "ONE"))
    talk.turn("second", ("a", "line 25", "TWO"))
    talk.press("undo", "1-2")
    talk.press("redo", "2")
    assert talk.changed() == ["COMMITTED", "TWO"]
    talk.press("undo", "1-2", "--committed")
    talk.press("redo", "2")
    assert talk.changed() == ["TWO"]


def test_a_turn_that_is_recovered_into_a_renamed_file_is_no_longer_undone(talk):
    talk.three_turns()
    undo_id = talk.press("undo").split()[-1]
    talk.by_hand("git mv a c; git commit -qm rename")
    talk.press("recover", ".", "--undo", undo_id)
    assert "undone" not in talk.press("turns")
    talk.press("undo")
    assert talk.changed("c") == ["ONE", "TWO"] and "(undone)" in talk.press("turns")


def test_a_redo_names_the_undo_that_holds_the_rest_of_its_turn(talk):
    talk.turn("both", ("a", "line 5", "ONE"), ("a", "line 25", "TWO"))
    talk.press("undo", "--", "a:5")
    talk.press("undo", "1", "--", "a")
    said = talk.press("redo", "1")
    assert "a part of turn 1" in said
    talk.follow(said)
    assert talk.changed() == ["ONE", "TWO"]


@pytest.mark.parametrize("by_agent", [False, True])
def test_two_committed_turns_on_one_line_are_undone_one_by_one(talk, by_agent):
    talk.turn("limit", LIMIT, ("a", "line 5", "ONE"))
    talk.turn("more", ("limit.py", "    size = 10", "    size = 20"), ("a", "ONE", "TWO"))
    talk.by_hand("git add -A; git commit -qm both")
    if by_agent:
        talk.turn("undo that", "synapse-git undo --committed")
    else:
        talk.press("undo", "--committed")
    refusal = talk.press("undo", code=1)
    assert "    size = 10" in talk.changed("limit.py") and talk.changed() == ["ONE"]
    talk.follow(refusal)
    assert talk.changed() == [] and not (talk.root / "limit.py").exists()

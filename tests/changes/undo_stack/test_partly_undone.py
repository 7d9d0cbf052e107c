"""Test turns that are only partly undone.

An undo covers what the turn has written so far, in the current checkout. A later `undo` without arguments must not skip
the rest of that turn.
"""

import pytest

OLD = ("a", "line 2", "OLD")


def test_changes_written_after_a_turns_undo_are_undone_next(talk):
    talk.turn("old", OLD)
    talk.turn("new", ("a", "line 9", "TRIED"), "synapse-git undo --last")
    talk.agent.edit("a", "line 20\n", "LATER\n")  # as after a background task has woken the agent
    talk.agent.edit("sub/b", "line 20\n", "LATER\n")
    talk.agent.event("Stop")
    talk.press("undo", "--", "sub")
    assert "(partly undone)" in talk.press("turns")
    talk.press("undo")
    assert talk.changed() == ["OLD"]
    talk.press("redo")
    talk.press("undo")
    assert talk.changed() == ["OLD"]
    talk.press("undo")
    assert talk.changed() == []


def test_ignored_cancelled_or_retyped_changes_leave_a_turn_fully_undone(talk):
    """After its undo, the turn writes an ignored file and a temporary one, and the user retypes one of its lines."""
    talk.turn("old", OLD)
    edits = ("a", "line 9", "LIKED"), ("a", "line 20", "WRONG")
    talk.turn("new", *edits, "synapse-git undo --last", "echo x >scratch", "rm scratch", "echo K=1 >.env")
    talk.save("a", "line 9", "LIKED")
    talk.press("undo")
    assert talk.changed() == ["LIKED"]


@pytest.mark.parametrize(
    ("other", "setup"),
    [
        ("lib", 'git -c protocol.file.allow=always submodule -q add "$PWD" lib; git commit -qm lib'),
        ("../topic", "git worktree add -q ../topic"),
        ("../clone", "git clone -q . ../clone; cd ../clone; synapse-git install"),
    ],
    ids=["submodule", "worktree", "repository"],
)
def test_undo_stops_until_the_part_in_another_checkout_is_undone(talk, other, setup):
    talk.by_hand(setup)
    talk.turn("old", OLD)
    talk.turn("both", ("a", "line 9", "HERE"), (f"{other}/a", "line 9", "THERE"))
    talk.press("undo")
    assert "(partly undone)" in talk.press("turns")
    said = talk.press("undo", code=1)
    assert talk.changed() == ["OLD"] and "another checkout" in said
    talk.follow(said.partition("To undo turn 1")[0])
    assert talk.changed(f"{other}/a") == []
    talk.press("undo")
    assert talk.changed() == []


def test_undo_prints_the_command_for_a_turn_only_in_a_submodule(talk):
    talk.by_hand('git -c protocol.file.allow=always submodule -q add "$PWD" lib; git commit -qm lib')
    talk.turn("inner", ("lib/a", "line 9", "THERE"))
    assert "no longer" not in talk.press("undo", "1")
    talk.follow(talk.press("undo", code=1))
    assert talk.changed("lib/a") == []


@pytest.mark.parametrize("step", ["echo K=1 >.env", "echo NEW >>sub/b"])
def test_undo_skips_a_blocking_turn_once_an_older_one_is_undone(talk, step):
    talk.three_turns()
    talk.turn("stop", step)
    talk.by_hand("git restore sub/b")
    talk.follow(talk.press("undo", code=1))
    talk.press("undo")
    assert talk.changed() == ["ONE"]


def test_enter_cancels_and_k_keeps_a_doubtful_change(box, talk):
    box.write("generate.py", "open('edam'[::-1], 'w').write('edam'[::-1].upper())\n")  # it names no file
    talk.by_hand("git add . && git commit -qm generator")
    talk.turn("oldest", ("sub/b", "line 2", "OLDEST"))
    talk.turn("old", OLD)
    talk.turn("new", ("a", "line 9", "NEW"), "python3 generate.py")
    for words in (["undo"], ["undo", "--last"]):
        assert "Nothing was changed" in talk.answering("", *words)
        assert talk.changed() == ["OLD", "NEW"]
    talk.answering("k", "undo")
    assert talk.changed() == ["OLD"] and talk.changed("made") == ["MADE"]
    assert "(partly undone)" in talk.press("turns")
    talk.follow(talk.answering("", "undo").replace("\r", ""))
    talk.press("undo")
    assert talk.changed() == talk.changed("sub/b") == [] and talk.changed("made") == ["MADE"]
    talk.answering("y", "undo", "3")
    assert not (talk.root / "made").exists()

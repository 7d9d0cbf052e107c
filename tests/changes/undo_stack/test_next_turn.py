"""Test which turn `undo` without arguments picks, and when it stops instead of going on to an older one."""

import pytest


def test_undo_reports_skipped_turns_and_finishes_a_partly_undone_one(box, talk):
    talk.turn("old", ("a", "line 2", "OLD"))
    talk.turn("both", ("a", "line 9", "ONE"), ("a", "line 20", "TWO"), ("sub/b", "line 9", "THREE"))
    talk.turn("why so?", "git stash -q", "git stash pop -q")
    assert box.synapse("undo", "--json", "--dry-run").json()["turns"] == [2]
    talk.press("undo", "--", "a:9")
    talk.press("undo", "--", "sub")
    assert talk.changed() == ["OLD", "TWO"]
    said = talk.press("undo")
    assert '"why so?"' in said and 'Undid turn 2 of claude-1 ("both")' in said
    assert '"both"' in talk.agent.heard_by_next_call()
    assert "it is undone already" in talk.press("undo", "2")
    assert "why so?" not in talk.press("undo")
    assert talk.changed() == []
    assert box.synapse("undo", "--json").json()["refused"]


@pytest.mark.parametrize(
    ("steps", "by_hand", "why"),
    [
        (["echo NEW >>sub/b"], "git stash push -q sub/b", "in the stash"),
        (["echo NEW >>sub/b"], "git restore sub/b", "discarded"),
        (["git switch -qc idea", "echo NEW >>sub/b", "git commit -qm new sub/b"], "git switch -q -", "branch idea"),
        (["git merge -q other"], "true", "only Git"),
        (["echo KEY=1 >.env"], "true", "Git ignores"),
    ],
)
def test_undo_stops_at_a_turn_it_cannot_revert_and_gives_advice(talk, steps, by_hand, why):
    talk.by_hand("git switch -qc other; echo x >x; git add x; git commit -qm x; git switch -q -")
    talk.turn("old", ("a", "line 2", "OLD"))
    talk.turn("new wish", *steps)
    talk.by_hand(by_hand)
    said = talk.press("undo", code=1)
    assert why in said and "new wish" in said
    assert talk.changed() == ["OLD"]
    talk.follow(said)
    assert talk.changed() == []


def test_undo_suggests_a_command_even_if_all_turns_are_stashed(talk):
    talk.turn("old", ("a", "line 2", "OLD"))
    talk.by_hand("git stash -q")
    said = talk.press("undo", code=1)
    assert "in the stash" in said and said.rstrip().endswith("synapse-git turns")


@pytest.mark.parametrize("is_cleared", [True, False])
def test_undo_stops_before_the_turns_of_an_earlier_session(talk, claude, is_cleared):
    talk.turn("old", ("a", "line 2", "OLD"))
    if is_cleared:
        talk.agent.start_session("cleared", source="clear")
    else:
        talk.agent.exit()
        talk.agent = claude("morning")
    talk.turn("new", ("a", "line 9", "NEW"))
    talk.press("undo")
    assert talk.turn("more", "synapse-git undo").code == 1
    talk.turn("your first", "synapse-git undo 1")
    said = talk.press("undo", code=1)
    assert "earlier session" in said and talk.changed() == ["OLD"]
    talk.follow(said)
    assert talk.changed() == []


def test_a_running_turn_with_changes_has_to_be_named(talk):
    talk.turn("old", ("a", "line 2", "OLD"))
    refusal = talk.turn("new", ("a", "line 9", "NEW"), "synapse-git undo", ends=False)
    for said in (refusal.text, talk.press("undo", code=1)):
        assert "undo claude-1 --last" in said and "undo claude-1 --turn 1" in said
    assert talk.changed() == ["OLD", "NEW"]


def test_undo_is_ambiguous_only_among_agents_with_turns_left(talk, claude):
    other = claude("other")
    talk.turn("mine", ("a", "line 2", "FIRST"))
    talk.turn("theirs", ("sub/b", "line 2", "SECOND"), agent=other)
    said = talk.press("undo", code=2)
    assert "undo claude-1 --turn 1" in said and "undo claude-2 --turn 1" in said
    talk.press("undo", "claude-2", "--step")
    talk.press("undo")
    assert talk.changed() == talk.changed("sub/b") == []


def test_undo_and_redo_act_in_the_agents_worktree(box, talk):
    talk.turn("aside", "git worktree add -q ../topic", "cd ../topic && echo NEW >>a")
    for words in (["undo"], ["undo", "--", "a:31"]):
        assert "In the worktree ../topic" in talk.press(*words)
        assert talk.changed("../topic/a") == []
        talk.press("redo")
        assert talk.changed("../topic/a") == ["NEW"]


def test_a_bad_number_or_place_changes_nothing(talk):
    talk.three_turns()
    for words in (
        "0",
        "4",
        "9" * 30,
        "1 7",
        "3-1",
        "1 3-",
        "2 --last",
        "-- a:0",
        "-- a:31",
        "-- a:9-3",
        "-- missing",
        "claude-1 -- 3",
    ):
        talk.press("undo", *words.split(), code=2)
    assert "no turn on record has changed a:10" in talk.press("undo", "--", "a:10", code=1)
    assert talk.changed() == ["ONE", "TWO", "THREE"]

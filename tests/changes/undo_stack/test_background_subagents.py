"""A subagent's changes belong to the turn that started it, even if it goes on working during later turns."""

import pytest

RUNNING = [{"type": "subagent", "id": "guide"}]


def by_subagent(talk, old, new, subagent="guide"):
    talk.agent.edit("a", f"{old}\n", f"{new}\n", agent_id=subagent)


def finish(talk, subagent="guide"):
    talk.agent.event("SubagentStop", agent_id=subagent)
    talk.agent.event("Stop", background_tasks=[])


@pytest.fixture
def overlapping(talk):
    """Turn 1 starts a subagent, which writes EARLY at once, and LATE after turn 2 has written TWO."""
    talk.turn("write the guide", ends=False)
    by_subagent(talk, "line 5", "EARLY")
    talk.agent.event("Stop", background_tasks=RUNNING)
    talk.turn("fix the typo", ("a", "line 15", "TWO"), ends=False)
    by_subagent(talk, "line 25", "LATE")
    finish(talk)
    return talk


def test_each_turn_is_undone_and_redone_with_its_own_work(overlapping):
    talk = overlapping
    for key, lines in [
        ("undo", ["EARLY", "LATE"]),
        ("undo", []),
        ("redo", ["EARLY", "LATE"]),
        ("redo", ["EARLY", "TWO", "LATE"]),
    ]:
        talk.press(key)
        assert talk.changed() == lines


def test_the_earlier_turn_can_be_undone_alone(overlapping):
    overlapping.press("undo", overlapping.agent.name, "--turn", "1")
    assert overlapping.changed() == ["TWO"]


def test_diff_and_commit_agree_with_undo(overlapping):
    talk, name = overlapping, overlapping.agent.name
    assert "+LATE" in talk.press("diff", name, "--turn", "1")
    assert "+LATE" not in talk.press("diff", name, "--turn", "2")
    talk.press("commit", "--of", name, "--turn", "2", "-m", "typo")
    committed = talk.box.done("git", "show", "HEAD:a")
    assert "TWO" in committed and "LATE" not in committed


@pytest.mark.parametrize("sign", ["it is listed at the stop", "it has read a file"])
def test_a_subagent_may_write_first_in_the_next_turn(talk, sign):
    talk.turn("write the guide", ends=False)
    if sign == "it has read a file":
        talk.agent.event("PostToolBatch", agent_id="guide", tool_calls=[])
    else:
        talk.agent.event("Stop", background_tasks=RUNNING)
    talk.press("hub", "restart")
    talk.turn("fix the typo", ("a", "line 15", "TWO"), ends=False)
    by_subagent(talk, "line 25", "LATE")
    finish(talk)
    talk.press("undo")
    assert talk.changed() == ["LATE"]
    talk.press("undo")
    assert talk.changed() == []


@pytest.mark.parametrize("subagent", ["new", "guide"], ids=["started", "resumed"])
def test_a_subagent_that_the_turn_has_set_to_work_is_undone_with_it(overlapping, subagent):
    talk = overlapping
    talk.turn("add an index", ends=False)
    by_subagent(talk, "line 10", "THREE", subagent)
    finish(talk, subagent)
    talk.press("undo")
    assert talk.changed() == ["EARLY", "TWO", "LATE"]


def test_a_turn_stays_whole_if_the_subagent_has_built_on_it(talk):
    talk.turn("write the guide", ends=False)
    talk.agent.event("Stop", background_tasks=RUNNING)
    talk.turn("fix the typo", ("a", "line 15", "TWO"), ends=False)
    by_subagent(talk, "TWO", "TWO, explained")
    finish(talk)
    said = talk.press("undo", code=1)
    assert talk.changed() == ["TWO, explained"]
    assert "depends on what would be undone" in said


def test_bare_undo_stops_at_a_turn_whose_subagent_still_runs(talk):
    talk.turn("write the guide", ends=False)
    talk.agent.event("Stop", background_tasks=RUNNING)
    talk.turn("how far is it?", ends=False)
    by_subagent(talk, "line 25", "LATE")
    talk.agent.event("Stop", background_tasks=RUNNING)
    talk.press("undo", code=1)
    assert talk.changed() == ["LATE"]
    finish(talk)
    talk.press("undo")
    assert talk.changed() == []

"""Tests that a turn includes everything that one prompt caused."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def agent(box, repo, claude):
    """A session in its second turn."""
    agent = claude("first")
    agent.play_turn("good work", ["echo kept >kept.txt"])
    agent.in_every_payload = {"prompt_id": "second"}
    agent.event("UserPromptSubmit", prompt="add a feature")
    agent.write("feature.txt")
    return agent


def left_after(box, *command):
    box.done("synapse-git", *command)
    return box.done("git", "status", "--porcelain").split()[1::2]


@pytest.mark.parametrize(
    ("prompt_id", "left"),
    [("second", ["kept.txt"]), ("third", ["feature.txt", "kept.txt"])],
    ids=["stop_hook", "missed_prompt"],
)
def test_a_call_after_a_stop_belongs_to_its_prompt(box, agent, prompt_id, left):
    agent.event("Stop")
    agent.in_every_payload = {"prompt_id": prompt_id}
    agent.write("fix.txt")
    agent.event("Stop")
    assert left_after(box, "undo") == left


def test_a_delegates_work_is_undone_with_its_starters_turn_or_separately(box, agent):
    """A delegate is a session that another agent, its starter, runs in a foreground call."""
    with agent.calling("Bash", command="claude -p describe"):
        delegate = SimulatedAgent.started(box, route=agent.route.below, batches=False)
        delegate.play_turn("describe it", ["echo text >guide.txt"])
        assert "waits for you" in delegate.run("synapse-git run --wait 20s . -- true", check=False).result.err
        delegate.exit()
    agent.event("Stop")
    assert "guide.txt" in box.done("synapse-git", "diff", "--last")
    assert left_after(box, "undo") == ["kept.txt"]
    assert left_after(box, "redo") == ["feature.txt", "guide.txt", "kept.txt"]
    assert left_after(box, "undo", "claude-2") == ["feature.txt", "kept.txt"]

"""`undo` of a turn says why it leaves changes that are still in the files."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def agent(box, repo):
    """An agent whose running turn has created new.txt."""
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt="go on")
    agent.write("new.txt", "new\n")
    return agent


@pytest.mark.parametrize("mark", ["skip-worktree", "assume-unchanged"])
def test_a_file_that_is_hidden_from_git_is_reported_as_not_undone(box, repo, agent, mark):
    before = (repo / "src/a.py").read_text()
    box.done("git", "update-index", f"--{mark}", "src/a.py")
    agent.append("src/a.py", "more")
    agent.event("Stop")
    assert box.synapse("undo", "1", "--dry-run", "--", "new.txt").code == 0
    ended = box.synapse("undo", "1")
    assert ended.code == 1 and "Not undone:\n  src/a.py: it is marked" in ended.text
    assert not (repo / "new.txt").exists() and "more" in (repo / "src/a.py").read_text()
    box.done("git", "update-index", f"--no-{mark}", "src/a.py")
    box.done("synapse-git", "undo", "1")
    assert (repo / "src/a.py").read_text() == before


def test_adopted_changes_are_not_reported_as_gone(box, repo, agent):
    agent.event("Stop")
    box.done("synapse-git", "adopt", agent.name, "--to", "you")
    assert "`adopt` has given its changes to another writer" in box.synapse("undo", "1").text
    assert (repo / "new.txt").exists()

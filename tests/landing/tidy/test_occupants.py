"""`tidy` removes a worktree that its own caller has only visited."""

from tests.simulated_agent.agent import SimulatedAgent


def test_an_agent_may_tidy_a_worktree_it_used_this_turn(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, repo)
    agent.event("UserPromptSubmit", prompt="mend it in a worktree")
    worktree = repo.with_name("own")
    agent.run(f"git worktree add -q {worktree}")
    agent.write(str(worktree / "src/a.py"))
    agent.run(f"git -C {worktree} commit -qam mended")
    box.done("git", "merge", "-q", "own")
    assert "is in its worktree" in box.synapse("tidy").text
    agent.run("synapse-git tidy")
    assert not worktree.exists()

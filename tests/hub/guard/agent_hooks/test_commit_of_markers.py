"""`synapse-git commit` does not commit conflict markers."""

from tests.simulated_agent.agent import SimulatedAgent


def test_commit_is_refused_until_a_stash_conflict_is_resolved(box, repo):
    agent = SimulatedAgent.started(box, repo)
    agent.write("src/a.py", "mine = 1\n")
    agent.run("git stash -q")
    agent.run("echo 'newer = 1' >src/a.py; git commit -qam newer")
    agent.run("git stash pop", check=False)
    agent.run("git add src/a.py")
    refusal = agent.run("synapse-git commit -m mine", check=False).text
    assert "still has conflict markers: src/a.py:1" in refusal, refusal
    agent.write("src/a.py", "newer = 1\nmine = 1\n")
    agent.run("synapse-git commit -m mine")
    assert box.done("git", "show", "HEAD:src/a.py") == "newer = 1\nmine = 1\n"

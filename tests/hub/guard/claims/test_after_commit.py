"""Tests that a commit ends its claims, even if the hub notices it while the next Git command rewrites files."""

from synapse_git.client import hub_client
from tests.hub.guard.commanding import box, repo
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def claimed(box):
    return {*claim["paths"] for claim in hub_client.claims(box.env)}


def test_a_commit_that_is_noticed_during_a_switch_ends_its_claim(box, repo):
    agent, other = SimulatedAgent(box, repo), SimulatedAgent(box, repo, "other")
    assert agent.write("src/a.py").ok
    assert agent.write("new.py").ok
    with agent.calling("Bash", command="git commit -qm x src/a.py && git switch -q side"):
        # A switch begins by removing the file. Here that precedes the commit, so that no poll comes in between.
        assert agent.shell("git add src/a.py && rm src/a.py && git commit -qm x").code == 0
        assert other.run("ls").ok  # each hook looks for commits
        assert claimed(box) == {"src/a.py", "new.py"}
        assert agent.shell("git switch -qf side").code == 0
    assert claimed(box) == {"new.py"}


def test_a_partly_committed_file_stays_claimed_while_the_rest_is_stashed(box, repo):
    agent = SimulatedAgent(box, repo)
    assert agent.write("src/a.py").ok
    assert agent.run("git add src/a.py && echo rest >>src/a.py && git commit -qm x").ok
    assert agent.shell("git stash -q && git switch -q side").code == 0
    assert agent.run("ls").ok
    assert claimed(box) == {"src/a.py"}

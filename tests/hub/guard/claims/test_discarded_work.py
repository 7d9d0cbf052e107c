"""Tests that an automatic claim ends when the user discards the agent's edit."""

from synapse_git.client import hub_client
from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

__all__ = ["box", "repo"]


def test_only_files_whose_edits_were_discarded_for_good_are_released(box, repo):
    agent = SimulatedAgent(box, repo)
    for path in ("src/a.py", "src/b.py", "docs/guide.md", "new.py", "kept.py"):
        assert agent.write(path, f"written into {path}\n").ok
    sh(box, repo, "git stash -q -- docs/guide.md; echo more >>kept.py; git restore src/a.py; rm new.py")
    sh(box, repo, "git restore src/b.py; echo 'my own way' >>src/b.py")

    def claimed():
        return {*claim["paths"] for claim in hub_client.claims(box.env)}

    until(lambda: claimed() == {"docs/guide.md", "kept.py"})

"""A stash is not harmless while a process writes one of its files."""

import sys

import pytest

from tests.hub.guard.commanding import box, repo, sh, verdicts
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere only the files of agents' jobs are seen")
def test_a_stash_asks_only_while_the_users_file_is_open_for_writing(box, repo):
    sh(box, repo, "echo first >>src/a.py")
    agent = SimulatedAgent.started(box, repo)
    agent.event("UserPromptSubmit", prompt="update")
    lines = ("git rebase --autostash side", "git stash && make test && git stash pop")
    with (repo / "src/a.py").open("a"):
        for line in lines:
            assert "its further output would be lost" in agent.dry_run(line).refusal, line
    with (repo / "src/a.py").open():
        assert verdicts(agent, *lines) == ["allow", "allow"]

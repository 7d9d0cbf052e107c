"""Tests that the advice for a rejected push is given only if a push has really run."""

from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


def test_rejection_advice_is_given_only_when_the_push_ran(box, repo):
    sh(box, repo, "git clone -q --bare . .git/up; git remote add origin $PWD/.git/up; git fetch -q")
    sh(box, repo, f"git worktree add -q -b task {repo}-tree")
    agent = SimulatedAgent.started(box, repo.with_name(f"{repo.name}-tree"))
    commit, push = "git commit -q --allow-empty -m mine", "git push -q origin HEAD:main"
    agent.run(f"{commit} && {push}", yes=True)
    sh(box, repo, "git commit -q --allow-empty -m theirs; git push -qf origin main")

    assert "rejected" not in agent.run(f"{commit} && test -e missing && {push}", yes=True, check=False).told
    assert "If the push was rejected" in agent.run(push, yes=True, check=False).told

"""Tests that an agent cannot push HEAD while a stopped rebase has copied only part of its branch."""

import pytest

from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


@pytest.fixture
def agent(box, repo):
    """An agent whose branch `task` has two commits, the second of which conflicts with main."""
    sh(box, repo, "echo theirs >n; git add n; git commit -qm theirs")
    sh(box, repo, "git clone -q --bare . .git/up; git remote add origin $PWD/.git/up; git fetch -q")
    sh(box, repo, f"git worktree add -q -b task {repo}-tree side")
    agent = SimulatedAgent.started(box, repo.with_name(f"{repo.name}-tree"))
    for name in ("first", "n"):
        agent.run(f"echo mine >{name} && git add {name} && git commit -qm {name}")
    return agent


def pushed(box, repo, branch):
    return sh(box, repo, f"git -C .git/up log --format=%s side..{branch}").split()


@pytest.mark.parametrize("source", ["HEAD", "@", "$(git rev-parse HEAD)"])
def test_head_is_not_pushed_until_the_rebase_is_finished(box, repo, agent, source):
    push = f"git push -q origin {source}:main"
    refused = agent.run(f"git rebase main | tail -1 && {push}", check=False)
    assert "a rebase is unfinished here" in refused.result.err
    assert pushed(box, repo, "main") == ["theirs"]
    agent.run(f"echo both >n && git add n && GIT_EDITOR=true git rebase --continue && {push}")
    assert pushed(box, repo, "main") == ["n", "first", "theirs"]


def test_an_agent_may_push_a_named_branch_and_the_user_may_push_head(box, repo, agent):
    agent.run("! git rebase main && git push -q origin task")
    sh(box, agent.cwd, "git push -q origin HEAD:refs/heads/half")
    assert (pushed(box, repo, "task"), pushed(box, repo, "half")) == (["n", "first"], ["first", "theirs"])


def test_a_running_rebase_may_push_each_commit(box, repo, agent):
    agent.run("git rebase side --exec 'git push -q origin HEAD:refs/heads/task'")
    assert pushed(box, repo, "task") == ["n", "first"]


def test_head_is_not_pushed_to_a_new_branch_either(agent):
    refused = agent.run("git rebase main | tail -1 && git push -q origin HEAD:refs/heads/new", check=False)
    assert "a rebase is unfinished here" in refused.result.err

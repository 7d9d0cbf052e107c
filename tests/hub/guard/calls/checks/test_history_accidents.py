"""A commit during somebody else's bisection, and a fetch that makes all worktrees shallow, are refused once."""

import pytest

from tests.hub.guard.commanding import box, repo, sh, verdicts, way
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

ONCE = "It is refused only this once."
BISECT = "git bisect start HEAD HEAD~4"
COMMIT = "git add own.py && git commit -qm own"


@pytest.fixture
def agent(box, repo):
    sh(box, repo, "for n in 1 2 3 4; do echo $n >n; git add n; git commit -qm $n; done")
    sh(box, repo, f"git clone -q --bare . {repo}.git; git remote add origin file://{repo}.git; git fetch -q")
    return SimulatedAgent(box, repo)


@pytest.mark.parametrize("commit", [COMMIT, "synapse-git commit -m own"])
def test_a_commit_during_the_users_bisection_is_refused_once(box, repo, agent, commit):
    sh(box, repo, BISECT)
    agent.run("echo own >own.py")
    reason = agent.run(commit, check=False).reason
    assert "on no branch: the user has left main for a bisection" in reason and ONCE in reason
    assert agent.run(commit).ok


def test_the_advice_for_a_bisection_puts_the_commit_on_the_branch(box, repo, agent):
    sh(box, repo, BISECT)
    agent.run("echo own >own.py")
    back = way(agent.run(COMMIT, check=False).reason, "If the bisection is over")
    assert agent.run(f"{back} && {COMMIT}", yes=True).ok
    assert sh(box, repo, "git log -1 --format=%s main") == "own\n"


def test_an_agent_may_commit_during_its_own_bisection(agent):
    agent.run(BISECT)
    assert agent.run(f"echo own >own.py && {COMMIT}").ok


@pytest.mark.parametrize(
    "fetch",
    [
        "git fetch --depth=1 origin main",
        "git fetch origin --depth 1 main",
        "git pull --depth 1 origin main",
        "git fetch --shallow-since 2020-01-01 origin",
        "git fetch --deepen 1 origin",
    ],
)
def test_a_fetch_that_would_make_other_worktrees_shallow_is_refused_once(box, repo, agent, fetch):
    assert verdicts(agent, fetch) == ["allow"]
    sh(box, repo, f"git worktree add -q {repo}-other side")
    assert verdicts(agent, "git fetch origin main", "git clone --depth 1 . ../copy") == ["allow", "allow"]
    reason = agent.run(fetch, check=False).reason
    assert "shallow, in all its worktrees" in reason and ONCE in reason
    assert agent.run(fetch).ok


def test_a_shallow_clone_may_fetch_with_a_depth(box, repo, agent):
    sh(box, repo, f"git worktree add -q {repo}-other side; git fetch -q --depth 2 origin main")
    assert agent.run("git fetch -q --depth 1 origin main").ok

"""An agent is told which commits of other agents its push carries."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

TOLD = "includes commits of other agents"


@pytest.fixture(autouse=True)
def remote(box, repo):
    box.done("sh", "-ec", "git init -q --bare -b main ../origin.git; git remote add origin ../origin.git")
    box.done("git", "push", "-qu", "origin", "HEAD:main")


def pushes(agent, name, start="HEAD"):
    """Commit on a new branch and push it. Return what the agent is told."""
    agent.run(f"git switch -q --no-track -c {name} {start}")
    agent.write(f"{name}.py")
    return agent.run(f"git add {name}.py && git commit -qm {name} && git push -qu origin HEAD 2>/dev/null").told


@pytest.fixture
def ana(box):
    ana = SimulatedAgent.started(box)
    assert TOLD not in pushes(ana, "basket")
    ana.event("Stop")
    return ana


def test_a_branch_begun_on_another_agents_branch_names_its_commit_once(box, ana):
    ben = SimulatedAgent.started(box)
    assert f'{TOLD}: "basket" by {ana.name}.' in pushes(ben, "footer")
    assert TOLD not in ben.run("git commit -q --allow-empty -m more && git push -q").told


def test_a_rebased_commit_is_named_with_its_first_maker(box, ana):
    ben = SimulatedAgent.started(box)
    ben.run("git switch -q -c copy && git -c user.name=Ben rebase -q --force-rebase main")
    assert f'"basket" by {ana.name}' in pushes(ben, "footer")


def test_a_branch_from_main_names_nothing(box, ana):
    assert TOLD not in pushes(SimulatedAgent.started(box), "footer", "main")


def test_a_merged_commit_is_not_named(box, ana):
    box.done("git", "push", "-q", "origin", "basket:main")
    assert TOLD not in pushes(SimulatedAgent.started(box), "footer")


def test_the_users_commit_is_not_named(box):
    box.done("git", "commit", "-q", "--allow-empty", "-m", "mine")
    assert TOLD not in pushes(SimulatedAgent.started(box), "footer")


def test_deleting_a_branch_names_nothing(box, ana):
    assert TOLD not in SimulatedAgent.started(box).run("git push -q origin --delete basket", yes=True).told

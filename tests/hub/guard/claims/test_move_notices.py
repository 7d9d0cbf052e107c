"""An agent is told when a move of HEAD has changed its claimed file, unless the agent has moved HEAD itself."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

WARNING = "changed under you"


@pytest.fixture
def holder(box, repo):
    """An agent on main that has claimed a.txt. The branch `side` has a newer version of that file."""
    box.done("git", "switch", "-qc", "side")
    box.write("a.txt", "side\n")
    box.done("sh", "-c", "git add a.txt && git commit -qm side && git switch -q main")
    agent = SimulatedAgent.started(box)
    assert agent.run("synapse-git claim a.txt -t rewrite").ok
    return agent


@pytest.mark.parametrize(
    "command",
    [
        "git pull -q --ff-only . side",
        "git merge -q side",
        "git switch -q side",
        "git remote add origin . && git fetch -q && git branch -qu origin/side && synapse-git land origin/side",
    ],
)
def test_an_agent_that_claims_and_then_pulls_is_not_warned(box, repo, holder, command):
    SimulatedAgent.started(box)
    assert holder.run(command).ok
    assert (repo / "a.txt").read_text() == "side\n"
    assert WARNING not in holder.heard_by_next_call()


def test_an_agent_is_warned_of_the_users_pull_during_its_tests(box, holder):
    tests = holder.begin_command("git checkout -- README.md && make test")
    box.done("git", "pull", "-q", "--rebase", ".", "side")
    holder.end(tests)
    assert WARNING in holder.heard_by_next_call()


def test_an_agent_is_warned_if_another_agent_merges_at_the_same_time(box, holder):
    other = SimulatedAgent.started(box)
    own_merge = holder.begin_command("git merge -q main")
    merge = other.begin_command("git merge -q side")
    box.done("git", "merge", "-q", "side")
    other.end(merge)
    holder.end(own_merge)
    assert WARNING in holder.heard_by_next_call()

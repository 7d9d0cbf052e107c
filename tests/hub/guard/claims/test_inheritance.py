"""A claim that lasts until a merge outlasts its session, and passes to a new session on its branch."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent


@pytest.fixture
def proposer(box, repo):
    """A session that has claimed src/a.py until the merge, and has committed a change on a branch."""
    box.done("git", "switch", "-qc", "basket")
    agent = SimulatedAgent.started(box)
    agent.run("synapse-git claim src/a.py -t basket --until-merged")
    agent.write("src/a.py")
    agent.run("git commit -qam basket")
    assert holder(box) == agent.name
    return agent


def holder(box):
    (claim,) = (one for one in box.synapse("status", "--json").json()["claims"] if one["task_id"] == "basket")
    assert claim["until_merged"]
    return claim["owner"]


@pytest.mark.parametrize("how", ["edit", "command", "script", "claim"])
def test_a_new_session_inherits_the_claim_when_it_needs_it(box, proposer, how):
    proposer.exit()
    heir = SimulatedAgent.started(box)
    heir.write("src/b.py")
    assert holder(box) == proposer.name
    match how:
        case "edit":
            heir.write("src/a.py", "reviewed\n")
        case "command":
            heir.run("echo reviewed >>src/a.py")
        case "script":
            heir.run_script("echo reviewed >>src/a.py")
        case "claim":
            heir.run("synapse-git claim src/a.py -t basket --until-merged")
    assert holder(box) == heir.name
    heir.run("git commit -qam review")
    heard = heir.heard()
    assert "Stop" not in heard and "Others have claimed" not in heard


def test_the_claim_is_inherited_after_a_restart_of_the_hub(box, proposer):
    proposer.exit()
    box.stop_hub()
    box.done("synapse-git", "hub", "start")
    heir = SimulatedAgent.started(box)
    heir.write("src/a.py", "reviewed\n")
    assert holder(box) == heir.name


def test_a_session_on_another_branch_is_refused_until_the_merge(box, proposer):
    proposer.exit()
    box.done("git", "switch", "-qc", "other", "HEAD~")
    refusal = SimulatedAgent.started(box).write("src/a.py", "other\n", check=False).refusal
    assert "until its work is merged" in refusal and "--force" not in refusal


def test_a_session_that_ran_beside_the_holder_inherits_nothing(box, proposer):
    neighbour = SimulatedAgent.started(box)
    assert "until its work is merged" in neighbour.write("src/a.py", "other\n", check=False).refusal
    proposer.exit()
    assert "until its work is merged" in neighbour.write("src/a.py", "other\n", check=False).refusal


def test_a_refused_claim_and_commit_say_that_the_claim_ends_with_the_merge(box, proposer):
    box.write("src/a.py", "by ben\n")
    assert "until its work is merged" in box.synapse("claim", "src/a.py", agent="ben").err
    assert "until its work is merged" in box.git("commit", "-qam", "mine", agent="ben").err

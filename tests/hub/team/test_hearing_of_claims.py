"""What an agent hears of the claims of another machine, and what those claims let it do."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until


def test_agents_on_the_owner_and_on_a_member_hear_of_each_others_claims(team):
    for holder, reader in (team, team[::-1]):
        agent = SimulatedAgent.started(reader)
        holder.done("synapse-git", "claim", f"{holder.name}.py", "--note", "moving it", agent="ana")
        told = until(agent.heard_by_next_call)
        assert f"{holder.name}/ana: {holder.name}.py" in told and "> moving it" in told
        assert agent.heard_by_next_call() == ""


@pytest.mark.parametrize("pull", ["--ff-only", "--no-rebase --no-edit", "--rebase", "--rebase --autostash"])
def test_a_colleagues_claim_does_not_stop_a_pull_of_the_file(team, pull):
    owner, member = team
    agent = SimulatedAgent.started(member)
    owner.done("synapse-git", "claim", "src/a.py", agent="ana")
    assert owner.commit("src/a.py", "ana").code == 0
    owner.done("git", "push", "-q", agent="ana")
    if pull != "--ff-only":
        agent.write("own.py")
        agent.run("git add own.py && git commit -qm own")
    if "--autostash" in pull:
        agent.run_script("chmod +x src/a.py")
    agent.run("git fetch -q")
    assert "Stop" not in agent.run(f"git pull -q {pull}").told
    assert (member.repo / "src/a.py").read_text() == "by ana\n"


def test_a_new_session_on_a_member_inherits_a_claim_that_still_stops_the_owner(team):
    owner, member = team
    member.done("git", "switch", "-qc", "basket")
    proposer = SimulatedAgent.started(member)
    proposer.run("synapse-git claim src/a.py --until-merged")
    proposer.write("src/a.py")
    proposer.run("git commit -qam basket && git push -qu origin HEAD")
    proposer.exit()
    member.stop_hub()
    member.done("synapse-git", "hub", "start")
    heir = SimulatedAgent.started(member)
    heir.write("src/a.py", "reviewed\n")
    heir.run("git commit -qam review")
    refused = owner.commit("src/a.py", "ana")
    assert f"held by b/{heir.name} until its work is merged" in refused.err


def test_a_member_says_that_a_claim_ends_with_the_merge(team):
    owner, member = team
    owner.done("synapse-git", "claim", "src/a.py", "--until-merged", agent="ana")
    assert "until its work is merged" in SimulatedAgent.started(member).write("src/a.py", check=False).refusal
    assert "until its work is merged" in member.synapse("claim", "src/a.py", agent="ben").err
    assert "until its work is merged" in member.commit("src/a.py", "ben").err

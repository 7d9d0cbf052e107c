"""Neither a changed remote, nor an agent by itself, nor a clone without hooks silently ends a team's protection."""

import pytest

from tests.hub.team.hosts import NAMESPACE
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import settle

FORCE = "synapse-git release src --force --reason needed"


def start_agent(host):
    host.done("synapse-git", "agents", "install", "claude", "--user")
    return SimulatedAgent.started(host, route=OwnProcess)


def is_held(host):
    return "SCOPE_CONFLICT" in host.commit("src/a.py", "bob").err


def test_a_clone_stays_in_its_team_when_its_remote_changes(team):
    owner, member = team
    owner.done("synapse-git", "claim", "src", agent="ana")
    url = member.done("git", "remote", "get-url", "origin").strip()
    for change in (
        "git remote set-url --add origin https://example.invalid/mirror.git",
        f"git remote set-url --delete origin {url} && git remote set-url --add origin {url}",
        "git remote set-url --delete origin mirror && git remote rename origin upstream",
        "git remote add origin https://example.invalid/fork.git",
    ):
        member.done("sh", "-c", change)
        assert is_held(member), change
    member.done("git", "commit", "-qm", "x", env={"SYNAPSE_OVERRIDE": "agreed"})
    assert "SCOPE_CONFLICT" in member.git("push", "upstream", "main").err


@pytest.mark.parametrize(("holder", "forcer"), [(0, 1), (1, 0), (1, 1)], ids=["owner's", "member's", "user's"])
def test_an_agent_needs_approval_to_force_a_persons_or_another_machines_claim(team, holder, forcer):
    team[holder].done("synapse-git", "claim", "src", "-t", "basket")
    settle(team[forcer])
    agent = start_agent(team[forcer])
    for command in (f"{FORCE} --agent somebody", FORCE):
        assert "who has claimed src" in agent.run(command, check=False).text
    assert is_held(team[forcer])
    assert "who has claimed src" in agent.run(FORCE, yes=True).question


def test_an_agent_may_force_a_local_scripts_claim_and_a_person_any(team):
    owner, member = team
    member.done("synapse-git", "claim", "src", agent="worker")
    assert not start_agent(member).run(FORCE).question
    owner.done("synapse-git", "claim", "src", "--wait", "50s", agent="ana")
    member.done("sh", "-c", FORCE)


@pytest.mark.parametrize(("place", "command"), [(1, "team leave"), (0, f"team remove {NAMESPACE} b")])
def test_an_agent_needs_approval_to_take_a_machine_out_of_the_team(team, place, command):
    def members():
        return team[0].synapse("team", "status", "--json").json()["namespaces"][0]["members"]

    agent = start_agent(team[place])
    for line in (f"SYNAPSE_AGENT=somebody synapse-git {command}", f"synapse-git {command}"):
        assert "they will be asked" in agent.run(line, check=False).text
    assert members() == ["b"]
    assert NAMESPACE in agent.run(f"synapse-git {command}", yes=True).question
    assert members() == []


def test_doctor_fails_in_a_teams_clone_without_hooks_and_can_repair_it(team):
    _, member = team
    second = member.repo.with_name("second")
    member.done("git", "clone", "-q", member.done("git", "remote", "get-url", "origin").strip(), second)
    found = member.synapse("doctor", cwd=second)
    assert found.code == 1
    assert f"synapse-git -C {second} install" in found.out
    assert member.synapse("doctor", "--fix", cwd=second).code == 0
    assert member.synapse("doctor", cwd=member.init("private")).code == 0

"""Whoever builds on the holder's last version of a lockable file takes that file over."""

import pytest

from tests.hub.team.hosts import pair
from tests.hub.team.lockable_gallery import holder_of, on_the_forge, settled, sh, start_gallery
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.hooking import refused
from tests.support.waiting import settle


@pytest.fixture
def team(box, tmp_path):
    """Ben, who owns the team, and Ana. She has pushed boat.png on the branch draw, which he has checked out."""
    with pair(box, tmp_path, "--edits", "warn") as (ben, ana):
        start_gallery(ben, ana)
        sh(ana, "git switch -qc draw; echo ana >>boat.png; git commit -qam boat; git push -qu origin HEAD")
        settle(ana)
        sh(ben, "git fetch -q; git switch -q draw")
        assert settled(ben, ana) == {"boat.png"}
        assert is_anas(ben)
        yield ben, ana


def is_anas(ben):
    """The owner puts the name of a member's machine before its holders."""
    return "/" in holder_of(ben, "boat.png")


def test_a_reviewer_fixes_the_holders_file_and_the_merge_frees_it(team):
    ben, ana = team
    sh(ben, "echo ben >>boat.png; git commit -qam fix; git push -q")
    assert settled(ben, ana) == {"boat.png"}
    assert not is_anas(ben)
    inbox = ana.done("synapse-git", "inbox")
    assert inbox.count("boat.png") == 1
    assert "goes on from your version" in inbox
    refused(ana.commit("boat.png", "a second line of versions"), "boat.png")
    ana.done("git", "reset", "-q", "--hard")

    on_the_forge(ben, "git merge -q --squash origin/draw; git commit -qm squashed")
    ben.done("git", "fetch", "-q")
    assert not settled(ben, ana)


def test_a_discarded_change_returns_the_file_while_its_holder_is_away(team):
    ben, ana = team
    ana.stop_hub()
    sh(ben, "echo ben >>boat.png")
    settle(ben)
    assert not is_anas(ben)
    ben.done("git", "restore", "boat.png")
    settle(ben)
    assert is_anas(ben)
    assert settled(ben, ana) == {"boat.png"}
    assert is_anas(ben)
    assert "has changed" not in ana.done("synapse-git", "inbox")


def test_nothing_moves_while_the_holder_has_a_further_change(team):
    ben, ana = team
    sh(ana, "echo more >>boat.png")
    settle(ana, ben)
    refused(ben.commit("boat.png", "ben"), "boat.png")
    assert settled(ben, ana) == {"boat.png"}
    assert is_anas(ben)


def test_an_agent_is_refused_once_if_the_holder_is_away(team):
    ben, ana = team
    ben.done("synapse-git", "agents", "install", "claude")
    ana.stop_hub()
    agent = SimulatedAgent.started(ben, route=OwnProcess)
    assert "not connected" in agent.write("boat.png", check=False).refusal
    assert is_anas(ben)
    assert agent.write("boat.png").ok
    settle(ben)
    assert not is_anas(ben)


def test_an_agent_takes_the_file_only_on_the_holders_version(team):
    ben, ana = team
    sh(ben, "synapse-git agents install claude; git switch -q main")
    agent = SimulatedAgent.started(ben, route=OwnProcess)
    assert "has claimed boat.png" in agent.write("boat.png", check=False).refusal
    assert agent.run("git switch -q draw").ok
    assert agent.write("boat.png").ok
    assert settled(ben, ana) == {"boat.png"}
    assert not is_anas(ben)


def test_a_members_agent_takes_the_file_back(team):
    ben, ana = team
    sh(ben, "echo ben >>boat.png; git commit -qam fix; git push -q")
    settle(ben, ana)
    ana.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent.started(ana, route=OwnProcess)
    assert agent.write("boat.png", check=False).refusal
    assert agent.run("git pull -q").ok
    assert agent.write("boat.png").ok
    assert agent.run("git commit -qam again && git push -q").status == 0
    assert settled(ben, ana) == {"boat.png"}
    assert is_anas(ben)


def test_a_typed_claim_never_moves(team):
    ben, ana = team
    ana.done("synapse-git", "claim", "boat.png")
    settle(ana, ben)
    refused(ben.commit("boat.png", "ben"), "boat.png")

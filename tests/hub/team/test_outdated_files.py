"""Nobody changes an outdated version of a lockable file unawares, even without a fetch."""

import os
import signal

import pytest

from synapse_git.client import hub_client
from tests.hub.team.desktop import two_people
from tests.hub.team.hosts import NAMESPACE
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import settle

CHANGE = "echo newer >>src/a.py"


@pytest.fixture
def people(box, tmp_path):
    with two_people(box, tmp_path, lockable="*.py") as machines:
        yield machines


def merge(author, owner, script):
    """Commit what ``script`` changes, push that to main, and wait until its files are free."""
    author.sh(f"{script}; git commit -qam change; git push -q")
    settle(author, owner)
    assert not hub_client.claims(owner.env)


def test_an_agents_edit_is_refused_once_with_the_command_that_pulls(people):
    ana, bob = people
    merge(ana, ana, CHANGE)
    agent, other = SimulatedAgent.started(bob), SimulatedAgent.started(bob)
    settle(bob)

    refusal = agent.append("src/a.py", check=False).refusal
    assert "origin/main has a newer version of src/a.py" in refusal
    assert not hub_client.claims(ana.env)
    assert agent.append("src/b.py").ok
    assert other.run("echo mine >>src/a.py", check=False).refusal
    assert other.run("echo mine >>src/a.py").ok

    assert other.run("git restore src/a.py").ok
    bob.sh(refusal.partition("before you edit:")[2].splitlines()[0])
    assert SimulatedAgent.started(bob).append("src/a.py").ok


def test_the_user_is_told_at_the_save_until_she_has_pulled(people):
    """The versions have survived a restart of the owner, and a transfer of the team."""
    ana, bob = people
    merge(ana, ana, f"{CHANGE}; git rm -q src/b.py")
    ana.stop_hub()
    ana.sh(f"synapse-git team transfer {NAMESPACE} bob")
    settle(bob)

    bob.write("src/new.py")
    assert bob.alerts() == []
    bob.sh("rm src/new.py; echo mine | tee -a src/a.py >>src/b.py")
    assert [item["text"].rpartition("newer version: ")[2] for item in bob.alerts()] == ["src/a.py, src/b.py"]
    assert "origin/main has a newer version" in bob.sh("git commit -qam mine")

    bob.sh("git fetch -q; git reset -q --hard origin/main")
    assert not bob.alerts()


def test_a_fetched_version_counts_although_no_hub_has_seen_its_merge(box, people):
    _, bob = people
    box.done("sh", "-ec", f"cd first; {CHANGE}; git commit -qam change; git push -q")
    bob.sh("git fetch -q")
    settle(bob)
    bob.write("src/a.py")
    (item,) = bob.alerts()
    assert item["text"] == "changed here, but origin/main has a newer version: src/a.py"


def test_a_branch_whose_own_version_was_squashed_is_not_outdated(box, people):
    ana, bob = people
    bob.sh(f"git switch -qc work; {CHANGE}; git commit -qam change; git push -qu origin HEAD")
    settle(bob, ana)
    box.done("sh", "-ec", "cd first; git fetch -q; git merge -q --squash origin/work; git commit -qm all; git push -q")
    ana.sh("git fetch -q")
    settle(ana, bob)
    assert not hub_client.claims(ana.env)

    assert SimulatedAgent.started(ana).append("src/a.py", check=False).refusal
    assert SimulatedAgent.started(bob).append("src/a.py").ok
    bob.sh("git commit -qam further")
    assert SimulatedAgent.started(bob).append("src/a.py").ok


def test_an_owner_that_hangs_refuses_no_edit(people):
    ana, bob = people
    merge(ana, ana, CHANGE)
    agent, owner_pid = SimulatedAgent.started(bob), ana.hub_pid()
    settle(bob)
    os.kill(owner_pid, signal.SIGSTOP)
    try:
        assert agent.append("src/a.py").ok
    finally:
        os.kill(owner_pid, signal.SIGCONT)


def test_a_merge_under_an_ordinary_claim_is_recorded_too(people):
    """Ana does not fetch. On an orphan branch, which Git cannot compare with main, she is not held up."""
    ana, bob = people
    ana.sh("git checkout -q --orphan apart; git commit -qm first; git switch -q main")
    merge(bob, ana, f"synapse-git claim src --until-merged; {CHANGE}")
    assert "newer version" in SimulatedAgent.started(ana).append("src/a.py", check=False).refusal
    ana.sh("git switch -q apart")
    assert SimulatedAgent.started(ana).append("src/a.py").ok


@pytest.mark.parametrize("afterwards", ["true", "git switch -qc logo"])
def test_a_save_while_the_owner_is_away_is_checked_when_it_is_back(people, afterwards):
    ana, bob = people
    merge(ana, ana, CHANGE)
    settle(bob)
    ana.stop_hub()
    bob.write("src/a.py")
    assert bob.alerts() == []
    bob.sh(afterwards)
    settle(ana)
    (item,) = bob.alerts()
    assert item["text"] == "changed here, but origin/main has a newer version: src/a.py"


def test_a_change_from_an_outage_raises_no_alert_on_an_older_branch(people):
    ana, bob = people
    merge(ana, ana, CHANGE)
    bob.sh("git branch older; git pull -q")
    settle(bob)
    ana.stop_hub()
    bob.sh(f"{CHANGE}; git commit -qam change; git switch -q older")
    settle(ana)
    assert bob.alerts() == []
    assert hub_client.claims(ana.env)


def test_the_alert_stays_while_the_owner_is_away_and_after_a_restart(people):
    ana, bob = people
    merge(ana, ana, CHANGE)
    bob.write("src/a.py")
    (item,) = bob.alerts()
    ana.stop_hub()
    bob.sh("git branch spare")
    assert bob.alerts() == [item]
    bob.stop_hub()
    assert bob.alerts() == [item]


def test_the_alert_names_the_newer_version_once_the_holder_has_merged_hers(box, people):
    ana, bob = people
    ana.sh(f"git switch -qc work; {CHANGE}; git commit -qam change; git push -qu origin HEAD")
    box.done("sh", "-ec", "cd first; git fetch -q; git merge -q --squash origin/work; git commit -qm all; git push -q")
    bob.write("src/a.py")
    assert "claimed by ana/" in bob.alerts()[0]["text"]
    ana.sh("git fetch -q")
    settle(ana, bob)
    assert [item["text"] for item in bob.alerts()] == ["changed here, but origin/main has a newer version: src/a.py"]

"""A refusal of a lockable file says whose change is in the way, and what to do about it."""

import pytest

from tests.hub.team.desktop import two_people
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import settle, until


@pytest.fixture
def people(box, tmp_path):
    """Bob holds src/a.py, by a change on his pushed branch logo."""
    with two_people(box, tmp_path, lockable="*.py") as (ana, bob):
        bob.sh("git switch -qc logo; echo his >>src/a.py; git commit -qam logo; git push -qu origin HEAD")
        settle(bob, ana)
        yield ana, bob


def answers(host):
    """Return what `status` and a refused `claim` say of the file."""
    return [host.synapse(command, "src/a.py").text for command in ("status", "claim")]


def test_texts_name_the_branch_and_the_holder_is_notified_once(people):
    ana, bob = people
    ana.sh("synapse-git agents install claude")
    agent = SimulatedAgent.started(ana, route=OwnProcess)
    refusals = [agent.append("src/a.py", check=False).refusal]
    agent.exit()
    refusals += [*answers(ana), ana.commit("src/a.py", "ana").text]
    for text in refusals:
        assert ": changed on the branch logo" in text and "fetch the branch logo" in text
        assert "left over" not in text
    (shown,) = until(bob.notifications)
    assert "was refused" in shown and "src/a.py" in shown

    ana.sh("synapse-git release src/a.py --force --reason mine")
    (alert,) = until(bob.alerts)
    listings = [host.synapse(command).text for host in people for command in ("status", "inbox")]
    for text in (*refusals, *listings, shown, alert["advice"]):
        assert "lockable:" not in text and "lockable, " not in text


def test_a_claim_that_only_a_deleted_branch_keeps_advises_a_prune(box, people):
    ana, bob = people
    box.done("sh", "-ec", "cd first; git push -q origin :logo")
    bob.sh("git switch -q main; git branch -qD logo")
    settle(bob, ana)
    for text in (*answers(ana), bob.synapse("status", "src/a.py").text):
        assert "may be left over" in text and "git fetch --prune" in text
    bob.sh("git fetch -q --prune")
    settle(bob, ana)
    ana.sh("synapse-git claim src/a.py")


def test_a_claim_that_main_has_passed_by_advises_one_forced_release(box, people):
    ana, bob = people
    bob.stop_hub()
    box.done("sh", "-ec", "cd first; echo corrected >src/a.py; git commit -qam corrected; git push -q")
    ana.sh("git pull -q")
    settle(ana)
    for text in answers(ana):
        assert "may be left over: main has changed the file" in text
    ana.sh(text.partition("(this is logged):")[2].splitlines()[0])
    for text in answers(ana):
        assert "hears that its claim has ended, or for another" in text and "--force" not in text

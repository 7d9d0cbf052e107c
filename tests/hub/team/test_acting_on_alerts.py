"""The command in an alert works as printed, and keeps the user's version beside the file."""

import shutil

import pytest

from tests.hub.team.desktop import two_people
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import Box
from tests.support.waiting import settle

needs_lfs = pytest.mark.skipif(not shutil.which("git-lfs"), reason="needs Git LFS")

ODD = "-it's $(a) [b]*"
STATES = {
    "saved": "true",
    "staged": "git add -A",
    "committed": "git add -A; git commit -qm mine",
    "on another branch": "git add -A; git commit -qm mine; git switch -q main",
}


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    root = tmp_path_factory.mktemp("alerts")
    with Box(root / "box") as box, two_people(box, root, lockable="*.png") as machines:
        yield machines


@pytest.fixture
def people(running):
    yield running
    for host in running:
        host.sh("git reset -q --hard; git clean -fdxq; git switch -q main; git branch -qD draw || true; git pull -q")
    settle(*running)


def publish(ana, bob, name, content):
    ana.write(name, content)
    ana.sh("git add -A; git commit -qm paint; git push -q")
    settle(ana, bob)


def start_drawing(ana, bob, name):
    publish(ana, bob, name, "\0first")
    bob.sh("git pull -q; git switch -qc draw")


def obey(bob):
    """Run the command of the only alert, outside the checkout."""
    (item,) = bob.alerts()
    return bob.sh("cd /; " + item["advice_anywhere"].partition("beside it: ")[2])


def read(host, name):
    return (host.repo / name).read_text()


@pytest.mark.parametrize("state", STATES)
def test_an_outdated_picture_gives_way_to_the_new_version(people, state):
    ana, bob = people
    name = f"{ODD} {state}"
    start_drawing(ana, bob, f"{name}.png")
    publish(ana, bob, f"{name}.png", "\0newer")
    bob.write(f"{name}.png", "\0mine")
    bob.sh(STATES[state])
    obey(bob)
    assert (read(bob, f"{name}.png"), read(bob, f"{name}.mine-1.png")) == ("\0newer", "\0mine")
    assert not bob.alerts() and not bob.sh("git status --porcelain")


@pytest.mark.parametrize("state", ["saved", "committed"])
def test_a_held_picture_is_set_aside(people, state):
    ana, bob = people
    start_drawing(ana, bob, f"{state}.png")
    ana.write(f"{state}.png", "\0hers")
    settle(ana, bob)
    bob.write(f"{state}.png", "\0mine")
    bob.sh(f"export SYNAPSE_OVERRIDE=hurry; {STATES[state]}")
    obey(bob)
    assert (read(bob, f"{state}.png"), read(bob, f"{state}.mine-1.png")) == ("\0first", "\0mine")
    assert not bob.alerts()


def test_no_version_and_no_existing_file_is_lost(people):
    _, bob = people
    bob.sh("echo old >new.mine-1.png; echo staged >new.png; git add new.png; echo saved >new.png")
    bob.sh("synapse-git set-aside new.png")
    assert [read(bob, f"new.mine-{number}.png") for number in (1, 2, 3)] == ["old\n", "saved\n", "staged\n"]
    assert not bob.sh("git status --porcelain")
    for wrong in ("new.png", "src", "../outside.png"):
        assert bob.synapse("set-aside", wrong).code


def test_an_agent_can_obey_the_warning_of_its_commit(people):
    ana, bob = people
    start_drawing(ana, bob, "agent.png")
    publish(ana, bob, "agent.png", "\0newer")
    agent = SimulatedAgent.started(bob)
    assert agent.run("echo mine >agent.png", check=False).refusal
    agent.run("echo mine >agent.png")
    warning = agent.run("git commit -qam mine").text
    agent.run(warning.partition("beside it: ")[2].splitlines()[0])
    agent.exit()
    assert (read(bob, "agent.png"), read(bob, "agent.mine-1.png")) == ("\0newer", "mine\n")


@needs_lfs
def test_the_copy_of_a_picture_in_git_lfs_is_no_pointer(box, tmp_path):
    with two_people(box, tmp_path) as (ana, bob):
        for host in (ana, bob):
            host.sh("git lfs install --local --skip-repo")
        ana.sh("git lfs track --lockable '*.png'")
        for content in ("\0first", "\0newer"):
            bob.sh("git pull -q")
            ana.sh("rm -f art.png")
            ana.write("art.png", content)
            ana.sh("git add -A; git commit -qm paint; git lfs push origin main; git push -q")
            settle(ana, bob)
        bob.sh("rm art.png; echo committed >art.png; git commit -qam mine")
        bob.sh("rm art.png; echo staged >art.png; git add art.png; echo saved >art.png")
        obey(bob)
        found = [read(bob, name) for name in ("art.png", "art.mine-1.png", "art.mine-2.png")]
        assert found == ["\0newer", "saved\n", "staged\n"]
        assert not bob.alerts()

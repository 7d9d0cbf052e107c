"""The owners and copies of uncommitted work that the real release 0.2.0 stored survive an upgrade."""

import pytest

from tests.hub.watch.watching import lost
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import Box
from tests.support.hooking import picture
from tests.support.releases import Installation
from tests.support.waiting import until

pytestmark = pytest.mark.hub

_INSTALL = "synapse-git install && synapse-git agents install claude --user"
_KEEP = "import os; from synapse_git import backups; backups.keep_copy(os.getcwd(), os.getcwd() + '/.git', 'a test')"


@pytest.fixture(scope="module")
def upgraded(tmp_path_factory):
    """An installation that has just been upgraded.

    Under the old release, a session edited src/a.py, the user edited src/b.py, and two files were lost.
    """
    root = tmp_path_factory.mktemp("migration")
    program = Installation(root / "program", "ae5669d")
    with Box(root) as box:
        program.activate(box)
        box.cwd = box.init()
        box.done("sh", "-c", _INSTALL)
        box.write("src/b.py", "by hand\n")
        path = str(box.cwd / "src/a.py")
        agent = SimulatedAgent(box, session="s1", route=InstalledHooks)
        agent.begin("Write", {"file_path": path})
        box.write("src/a.py", "by the agent\n")
        agent.end()
        box.write("run.sh", "precious\n").chmod(0o755)
        box.write("docs/guide.md", "unfinished\n")
        box.done(program.python, "-I", "-c", _KEEP)
        box.done("sh", "-c", "rm run.sh && git checkout -q docs")
        owners = box.state / "edit-history.json"
        until(lambda: owners.exists() and "src/a.py" in owners.read_text())
        box.stop_hub()
        program.upgrade()
        box.done("sh", "-c", _INSTALL)
        yield box


def test_each_uncommitted_file_keeps_its_owner(upgraded):
    agent = SimulatedAgent(upgraded, session="s1", route=InstalledHooks)
    assert agent.begin_command("git checkout src/b.py").refusal
    assert not agent.begin_command("git checkout src/a.py").refusal


def test_old_copies_can_be_recovered(upgraded):
    box = upgraded
    assert lost(box).keys() == {"run.sh", "docs/guide.md"}
    box.done("synapse-git", "recover", ".")
    assert picture(box.cwd)["run.sh"] == ("755", "precious\n")
    assert (box.cwd / "docs/guide.md").read_text() == "unfinished\n"

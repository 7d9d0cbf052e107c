"""Run real hubs and hooks with our macOS code: its file watcher, its process look-ups and a Homebrew installation.

On Linux, watchfiles uses inotify. So this covers our code for macOS, and not FSEvents itself.
"""

import shutil
import sys
import sysconfig
import venv
from pathlib import Path

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support import checkout
from tests.support.waiting import until

ROOT = Path(__file__).parents[2]
# In the installed copy, these checks for Linux are made to fail.
LINUX_CHECKS = {
    "synapse_hub/watch/file_events.py": 'sys.platform == "linux"',
    "synapse_hub/watch/file_clock.py": 'sys.platform == "linux"',
    "synapse_git/base/processes.py": 'os.path.isdir("/proc/self")',
}


def brew_install(brew, version):
    """Install this checkout as Homebrew does."""
    keg = brew / "Cellar/synapse-git" / version
    venv.create(keg, symlinks=True)
    site = Path(sysconfig.get_path("purelib", "venv", {"base": str(keg)}))
    (site / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    for package in (ROOT / "synapse_git", ROOT / "hub/synapse_hub", ROOT / "hooks/synapse_hooks"):
        checkout.copy(package, site / package.name, with_bytecode=True)
    for name, check in LINUX_CHECKS.items():
        source = (site / name).read_text()
        assert check in source
        (site / name).unlink()
        (site / name).write_text(source.replace(check, "False"))
    program = keg / "bin/synapse-git"
    program.write_text(f'#!/bin/sh\nexec "{keg}/bin/python" -I -m synapse_git "$@"\n')
    program.chmod(0o755)
    link = brew / "opt/synapse-git"
    link.parent.mkdir(exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(keg)


@pytest.fixture
def agent(box, tmp_path):
    brew_install(tmp_path, "1")
    box.env["PATH"] = f"{tmp_path}/opt/synapse-git/bin:{box.env['PATH']}"
    box.cwd = box.init()
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    return SimulatedAgent.started(box, box.cwd, route=InstalledHooks)


def test_undo_and_recover_work_with_the_macos_code(box, agent):
    """Undo keeps the user's edit, and a file that the agent deletes in another worktree is recovered."""
    other = box.cwd.with_name("other")
    box.done("git", "worktree", "add", "-q", other)
    agent.event("UserPromptSubmit", prompt="work")
    agent.run("echo 'c = 1' >>src/a.py; mkdir new; echo new >new/file")
    box.write("src/b.py", "mine\n")
    agent.event("Stop")
    box.done("synapse-git", "undo", "--last")
    assert box.done("git", "status", "--short") == " M src/b.py\n"

    notes = box.write("notes", "my notes\n", cwd=other)
    box.write("../clean.py", f"import os; os.remove({str(notes)!r})")
    assert "recover" in agent.run(f"{sys.executable} ../clean.py").told
    box.done("synapse-git", "recover", "notes", cwd=other)
    assert notes.read_text() == "my notes\n"
    assert "detected" not in (box.state / "hub.log").read_text()


def test_the_hub_and_the_hooks_outlive_an_upgrade_by_homebrew(box, agent, tmp_path):
    brew_install(tmp_path, "2")
    shutil.rmtree(tmp_path / "Cellar/synapse-git/1")
    until(lambda: "restarting" in (box.state / "hub.log").read_text())
    box.done("synapse-git", "status")
    box.stop_hub()
    box.write("src/a.py", "mine\n")
    assert agent.dry_run("git checkout -- .").decision == "ask"
    agent.end_session()  # its hooks are children of the tests, so the commit would count as its own
    box.done("git", "commit", "-qam", "mine")

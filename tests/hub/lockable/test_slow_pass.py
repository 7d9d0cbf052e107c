"""An agent's edit of a lockable file while a pass over the clone takes very long."""

import shutil

import pytest

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import settle

# Only a pass runs `diff-files` with these options.
HANGING_GIT = """#!/bin/sh
case "$*" in *diff-files*"--raw -z --no-abbrev --no-renames --ignore-submodules=all"*)
    while [ -e "{flag}" ]; do sleep 0.1; done
esac
exec {git} "$@"
"""


@pytest.fixture
def hang_flag(box):
    """A pass hangs for as long as this file exists."""
    flag = box.home / "hang"
    wrapper = box.write("git", HANGING_GIT.format(flag=flag, git=shutil.which("git")), cwd=box.home / "bin")
    wrapper.chmod(0o755)
    box.env["PATH"] = box.env["PATH"].replace(":", f":{wrapper.parent}:", 1)
    yield flag
    flag.unlink(missing_ok=True)


def test_the_agent_is_told_which_check_was_skipped_and_the_other_checks_finish(box, hang_flag, repo):
    box.done("sh", "-ec", "echo '*.png lockable' >.gitattributes; echo boat >boat.png; git add .; git commit -qm boat")
    box.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent.started(box, route=OwnProcess)
    settle(box)

    hang_flag.touch()
    edit = agent.append("boat.png")
    assert edit.ok
    assert "too busy to check the lockable boat.png" in edit.told

    hang_flag.unlink()
    settle(box)
    assert "boat.png" in box.done("synapse-git", "status")
    assert "too busy" not in agent.append("boat.png").told
    agent.exit()

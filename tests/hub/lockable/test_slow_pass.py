"""An agent's edit of a lockable file while a pass over the clone takes very long, or fails."""

import shutil

import pytest

from tests.hub.team.hosts import pair
from tests.hub.team.lockable_gallery import settled, sh, start_gallery
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import settle

SKIPPED = "could not look for other versions of the lockable boat.png"

# Only a pass runs `diff-files` with these options.
HANGING_GIT = """#!/bin/sh
case "$*" in *diff-files*"--raw -z --no-abbrev --no-renames --ignore-submodules=all"*)
    while [ -e "{flag}" ]; do sleep 0.1; done
esac
exec {git} "$@"
"""


def install_hanging_git(box):
    """Return a file. For as long as it exists, a pass of the box's next hub hangs."""
    flag = box.home / "hang"
    wrapper = box.write("git", HANGING_GIT.format(flag=flag, git=shutil.which("git")), cwd=box.home / "bin")
    wrapper.chmod(0o755)
    box.env["PATH"] = box.env["PATH"].replace(":", f":{wrapper.parent}:", 1)
    return flag


@pytest.fixture
def hang_flag(box):
    flag = install_hanging_git(box)
    yield flag
    flag.unlink(missing_ok=True)


@pytest.fixture
def agent(box, hang_flag, repo):
    box.done("sh", "-ec", "echo '*.png lockable' >.gitattributes; echo boat >boat.png; git add .; git commit -qm boat")
    box.done("synapse-git", "agents", "install", "claude")
    started = SimulatedAgent.started(box, route=OwnProcess)
    settle(box)
    yield started
    hang_flag.unlink(missing_ok=True)
    started.exit()


@pytest.mark.parametrize("is_first_pass", [False, True])
def test_the_agent_is_told_which_check_was_skipped_and_the_other_checks_finish(box, hang_flag, agent, is_first_pass):
    if is_first_pass:
        box.stop_hub()
    hang_flag.touch()
    edit = agent.append("boat.png")
    assert edit.ok
    assert SKIPPED in edit.told

    hang_flag.unlink()
    settle(box)
    assert "boat.png" in box.done("synapse-git", "status")
    assert SKIPPED not in agent.append("boat.png").told


@pytest.mark.parametrize("option", ["--walk-reflogs", "--ita-invisible-in-index"], ids=["refs", "checkout"])
def test_the_agent_is_told_if_git_fails_in_the_pass(box, agent, option):
    wrapper = box.home / "bin/git"
    wrapper.write_text(f'#!/bin/sh\ncase "$*" in *{option}*) exit 128; esac\nexec {shutil.which("git")} "$@"\n')
    box.done("sh", "-ec", "git branch other; git update-index --force-write-index")
    edit = agent.append("boat.png")
    assert edit.ok
    assert SKIPPED in edit.told


def test_the_wait_for_a_colleagues_merge_shares_the_hooks_deadline(box, tmp_path):
    with pair(box, tmp_path, "--edits", "warn") as (owner, member):
        hang_flag = install_hanging_git(member)
        member.stop_hub()
        member.done("synapse-git", "agents", "install", "claude")
        start_gallery(owner, member)
        sh(owner, "git switch -qc dock; echo hers >>dock.png; git commit -qam dock; git push -q origin dock")
        agent = SimulatedAgent.started(member, route=OwnProcess)
        assert settled(owner, member) == {"dock.png"}

        hang_flag.touch()
        try:
            # A moved ref may have brought the merge of dock.png, so each hook first waits for a pass.
            sh(member, "git branch other; git update-index --force-write-index")
            edit = agent.append("boat.png")
        finally:
            hang_flag.unlink()
        agent.exit()
        assert edit.ok
        assert SKIPPED in edit.told

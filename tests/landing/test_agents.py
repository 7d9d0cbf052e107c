"""Landing among coding agents: who may land, and who is told what."""

import json
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.faults.scale import variants

STAND_IN = Path(__file__).parent.parent / "agents/stand_in.py"


@pytest.fixture(scope="module", autouse=True)
def _hooks(account):
    account.done("synapse-git", "agents", "install", "claude", "--user")


@contextmanager
def session(project, root):
    command = [sys.executable, STAND_IN, str(root)]
    pipe = subprocess.PIPE
    with subprocess.Popen(command, cwd=root, env=project.box.env, stdin=pipe, stdout=pipe, text=True) as process:

        def call(tool, argument, text=""):
            print(json.dumps([tool, argument, text]), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())

        call("Bash", "true")
        yield call


def test_a_failure_goes_to_the_worktree_s_agent_and_into_status_once_that_is_gone(project):
    one = project.branch("one")
    project.tests("test ! -e one.txt || { echo one.txt breaks the build; exit 1; }")
    with session(project, one) as agent:
        assert project.land("one").code == 1
        assert "one.txt breaks the build" in agent("Bash", "true")["said"]
        assert "did not land" not in project.box.synapse("status", cwd=project.root).text
    assert "one did not land" in project.box.synapse("status", cwd=project.root).text
    project.sh("git rm -q one.txt; git commit -qm mend", one)
    assert "did not land" not in project.box.synapse("status", cwd=project.root).text


def test_an_agent_s_uncommitted_work_is_named_on_either_side(project):
    one = project.branch("one", "echo one >>src/a.py")
    with session(project, one) as there, session(project, project.root) as here:
        there("Write", "new.py", "new")
        assert "new.py (claude-" in project.outcome("one")["detail"]
        there("Bash", "git add new.py && git commit -qm new")
        here("Write", "src/a.py", "here")
        assert "src/a.py (claude-" in project.outcome("one")["detail"]


@pytest.mark.parametrize("option", variants(["", "--merge", "--squash"], short=[""]))
def test_an_allowed_agent_lands_without_a_refusal_or_a_loss_and_the_agent_on_main_is_told(project, option):
    one = project.branch("one")
    project.commit("echo m >m.txt")
    project.sh("git config synapse.land.agents allow")
    project.tests("test ! -e bad.py")
    with session(project, one) as there, session(project, project.root) as here:
        here("Write", "src/b.py", "here")
        there("Write", "bad.py", "bad")
        there("Bash", "git add bad.py && git commit -qm bad")
        failed = there("Bash", f"synapse-git land {option}")
        assert "the tests fail" in failed["said"]
        landed = there("Bash", f"git rm -q bad.py && git commit -qm good && synapse-git land {option}")
        assert landed["status"] == 0, landed
        told = here("Bash", "true")["said"]
        assert "one has landed on main" in told
        status = project.box.synapse("status", cwd=project.root).text
        assert "switched" not in failed["said"] + landed["said"]
        assert "recover" not in failed["said"] + landed["said"] + told + status
        assert "is in its worktree" in project.outcome("one", "--remove")["notes"][0]
    assert project.status() == "## main\n M src/b.py"


def test_an_agent_lands_from_a_script_only_after_a_yes(project):
    one = project.branch("one", "echo 'synapse-git land' >ship.sh")
    before = project.at("main")
    with session(project, one) as agent:
        assert "would land one" in agent("Bash", "synapse-git land --dry-run")["said"]
        refused = agent("Bash", "sh ship.sh")
        assert (refused["status"], "synapse.land.agents" in refused["said"]) == (1, True)
        assert project.at("main") == before
        project.box.done("synapse-git", "allow", cwd=project.root)
        assert agent("Bash", "sh ship.sh")["status"] == 0
    assert project.at("main") == project.at("one")


def test_the_guard_asks_before_an_agent_lands_and_one_yes_is_enough(project):
    one = project.branch("one")
    with session(project, one) as agent:
        assert "would move the main branch" in agent("Bash", "git synapse land")["denied"]
        project.box.done("synapse-git", "allow", cwd=project.root)
        assert agent("Bash", "git synapse land")["status"] == 0
    assert project.at("main") == project.at("one")

"""Smoke tests of the core features with real hooks and a real hub. They are part of the quick test run."""

import pytest

from tests.hub.watch import watching
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks
from tests.support.box import PROGRAMS
from tests.support.waiting import until

pytestmark = pytest.mark.quick


def test_a_commit_is_refused_until_the_claim_is_released(box, repo):
    box.done("synapse-git", "claim", "src", "-t", "login", agent="ana")
    box.write("src/a.py")
    refused = box.git("commit", "-qam", "change", agent="ben")
    assert refused.code == 1 and "SCOPE_CONFLICT" in refused.err
    box.done("synapse-git", "release", "-t", "login", agent="ana")
    assert box.git("commit", "-qam", "change", agent="ben").code == 0


def test_undo_and_redo_of_a_turn_keep_the_users_line(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, route=InstalledHooks)
    agent.event("UserPromptSubmit", prompt="add a limit")
    agent.append("src/a.py", "limit = 2")
    agent.event("Stop")
    file = box.write("src/a.py", "mine = 0\na = 1\nlimit = 2\n")
    box.done("synapse-git", "undo")
    assert file.read_text() == "mine = 0\na = 1\n"
    box.done("synapse-git", "redo")
    assert file.read_text() == "mine = 0\na = 1\nlimit = 2\n"


def test_the_watcher_reports_an_edit_of_a_claimed_file(box, repo):
    box.done("synapse-git", "claim", "src", agent="ana")
    # A second holder is needed, because a sole holder is assumed to have made the edit.
    box.done("synapse-git", "claim", "docs", agent="ben")
    until(lambda: watching.is_live(box))
    box.write("src/a.py")
    until(lambda: "src/a.py" in watching.foreign_edits(box))
    assert "somebody changed src/a.py, held by ana" in box.done("synapse-git", "log")


def test_an_agent_may_discard_only_its_own_work(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    agent = SimulatedAgent.started(box, route=InstalledHooks)
    yours = box.write("src/a.py", "mine = 0\n")
    reset = agent.run("git reset --hard", check=False)
    assert "would discard the user's uncommitted edits in src/a.py" in reset.refusal
    assert yours.read_text() == "mine = 0\n"

    agent.write("draft.py")
    agent.run("rm draft.py")
    assert not (repo / "draft.py").exists()


def test_a_run_holds_its_paths_until_its_command_ends(box, repo):
    run = (PROGRAMS / "synapse-git", "run", "-t", "login", "src", "--")
    box.write("src/a.py")
    script = "synapse-git checkpoint --data 'tests next'; SYNAPSE_AGENT=ben git commit -qam change || exit 7"
    failed = box.run(*run, "sh", "-c", script)
    assert failed.code == 7 and "SCOPE_CONFLICT" in failed.err
    assert box.git("commit", "-qam", "change", agent="ben").code == 0
    assert "tests next" in box.done(*run, "synapse-git", "checkpoint", "--show")

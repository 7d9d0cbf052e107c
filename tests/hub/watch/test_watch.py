"""Which edits of claimed files the hub reports, and to whom it attributes them."""

import os
import signal

import pytest

from synapse_git.client import hub_client
from tests.hub.watch.watching import foreign_edits, is_live, settled, worktree
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import claim
from tests.support.waiting import settle, until


@pytest.fixture
def held(box, repo):
    """Ana holds src and bo holds docs, so that two agents share the watched worktree."""
    claim(box, "ana", "src", task="t1")
    claim(box, "bo", "docs", task="t2")
    until(lambda: is_live(box))
    return repo


def waiting(box, agent):
    """The messages that wait for an agent."""
    found = hub_client.query(box.env, "/v2/messages", agent=agent).document["messages"]
    return "\n".join(message["body"] for message in found)


def test_a_change_to_a_claimed_file_is_reported_and_logged(box, held):
    """No tool call accounts for the change, so ``status`` and the log show its writer as unknown."""
    box.write("src/a.py")
    assert until(lambda: foreign_edits(box)) == {"src/a.py": ""}
    (edit,) = worktree(box)["foreign_edits"]
    assert edit["paths"] == ["src/a.py"] and edit["holders"][0]["owner"] == "ana" and edit["agent"] == ""
    assert "somebody changed src/a.py, held by ana (task t1); the writer is unknown" in box.synapse("log").out


def test_a_report_names_the_agent_whose_call_changed_the_file(box, held):
    claude = SimulatedAgent.started(box)
    claude.run_script("echo by-claude >src/a.py")
    assert until(lambda: foreign_edits(box)) == {"src/a.py": claude.name}
    assert f"{claude.name} changed src/a.py, held by ana (task t1)" in box.synapse("log").out
    assert f"{claude.name} changed src/a.py, which you hold for task t1" in waiting(box, "ana")
    assert "somebody else has claimed.\n  ana: src/a.py" in claude.heard_by_next_call()
    assert f"{claude.name} changed src/a.py, held by ana (task t1)" in box.synapse("status").out


def test_a_holders_own_edits_and_unclaimed_files_are_not_reported(box, held):
    claude = SimulatedAgent.started(box)
    claim(box, claude.name, "lib", task="t3")
    claude.write("lib/one.py", "by its holder\n")
    box.write("free.txt")
    box.write("src/b.py")
    assert settled(box) == {"src/b.py": ""}


def test_edits_while_the_hub_was_down_are_reported_once_after_its_restart(box, held):
    box.write("src/b.py", "before\n")
    until(lambda: foreign_edits(box))
    os.kill(box.hub_pid(), signal.SIGKILL)
    until(lambda: not box.hub_pid())
    box.write("src/new/c.py", "by whom?\n")
    os.unlink(held / "src/a.py")
    box.done("synapse-git", "hub", "start")
    until(lambda: foreign_edits(box).keys() == {"src/a.py", "src/b.py", "src/new/c.py"})
    told = [*edit["paths"] for edit in worktree(box)["foreign_edits"]]
    assert told.count("src/b.py") == 1


def test_edits_are_not_reported_while_the_holder_is_alone_in_the_worktree(box, repo):
    claim(box, "ana", "src", task="t1")
    until(lambda: is_live(box))
    box.write("src/a.py", "by ana\n")
    settle(box)
    claim(box, "bo", "docs", task="t2")
    box.write("src/b.py")
    assert settled(box) == {"src/b.py": ""}


def test_a_linked_worktree_is_watched_separately(box, held):
    """Its index and HEAD lie outside of it. Edits in the main worktree are not reported for it."""
    box.done("git", "worktree", "add", "-q", "../linked")
    linked = held.parent / "linked"
    box.write("src/new", cwd=linked)
    box.done("git", "add", "src", cwd=linked)
    box.done("git", "commit", "-qm", "new", cwd=linked)
    claim(box, "ana", "src", cwd=linked, task="l1")
    claim(box, "bo", "docs", cwd=linked, task="l2")
    until(lambda: is_live(box, linked))
    box.write("src/a.py")
    box.done("git", "reset", "-q", "--hard", "HEAD~1", cwd=linked)
    box.write("src/b.py", cwd=linked)
    assert settled(box, linked) == {"src/b.py": ""}


def test_ignored_files_are_not_reported_unless_they_are_tracked(box, held):
    """For example, a build writes its output into a claimed directory."""
    box.write(".gitignore", "*.o\nbuild/\n")
    box.write("src/tracked.o")
    box.done("git", "add", "-f", ".gitignore", "src/tracked.o")
    box.done("git", "commit", "-qm", "ignore", agent="ana")
    box.write("src/build/x/y")
    box.write("src/a.o")
    box.write("src/tracked.o", "again\n")
    assert settled(box) == {"src/tracked.o": ""}

"""Edits of claimed files: which the hub sees, and whose it says they were."""

import os
import signal

import pytest

from synapse_git.client import hub_client
from tests.hub.watch.watching import foreign_edits, is_live, recorded, settled, worktree
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import claim
from tests.support.waiting import until, until_housekeeping_has_run


@pytest.fixture
def held(box, repo):
    """Ana holds src; bo holds docs and is in there as well."""
    claim(box, "ana", "src", task="t1")
    claim(box, "bo", "docs", task="t2")
    until(lambda: is_live(box))
    return repo


def waiting(box, agent):
    """The messages that wait for an agent."""
    found = hub_client.query(box.env, "/v2/messages", agent=agent).document["messages"]
    return "\n".join(message["body"] for message in found)


def test_a_change_in_anothers_scope_is_told_and_put_on_record(box, held):
    """By whom it was is unknown, since no tool said so; evidence, status and the audit trail have it."""
    box.write("src/a.py")
    assert until(lambda: foreign_edits(box)) == {"src/a.py": ""}
    (edit,) = worktree(box)["foreign_edits"]
    assert edit["paths"] == ["src/a.py"] and edit["holders"][0]["owner"] == "ana" and edit["agent"] == ""
    assert "somebody changed src/a.py, held by ana (task t1); the writer is unknown" in box.synapse("log").out


def test_the_agent_whose_call_wrote_it_is_named(box, held):
    claude = SimulatedAgent.started(box)
    claude.run_script("echo by-claude >src/a.py")
    assert until(lambda: foreign_edits(box)) == {"src/a.py": claude.name}
    assert f"{claude.name} changed src/a.py, held by ana (task t1)" in box.synapse("log").out
    assert f"{claude.name} changed src/a.py, which you hold for task t1" in waiting(box, "ana")
    assert "you changed src/a.py, which ana holds for task t1" in claude.heard_by_next_call()
    assert f"{claude.name} changed src/a.py, held by ana (task t1)" in box.synapse("status").out


def test_what_a_holder_writes_and_what_nobody_holds_is_no_news(box, held):
    claude = SimulatedAgent.started(box)
    claim(box, claude.name, "lib", task="t3")
    claude.write("lib/one.py", "by its holder\n")
    box.write("free.txt")
    box.write("src/b.py")
    assert settled(box) == {"src/b.py": ""}


def test_edits_while_the_hub_was_away_are_told_once_it_is_back_and_only_once(box, held):
    box.write("src/b.py", "before\n")
    until(lambda: foreign_edits(box))
    os.kill(box.hub_pid(), signal.SIGKILL)
    until(lambda: not box.hub_pid())
    box.write("src/new/c.py", "by whom?\n")
    os.unlink(held / "src/a.py")
    box.done("synapse-git", "hub", "start")
    until(lambda: foreign_edits(box).keys() == {"src/a.py", "src/b.py", "src/new/c.py"})
    told = [path for edit in worktree(box)["foreign_edits"] for path in edit["paths"]]
    assert told.count("src/b.py") == 1


def test_a_holder_alone_in_the_worktree_is_the_one_who_edits(box, repo):
    """Nobody is accused where nobody else is."""
    claim(box, "ana", "src", task="t1")
    until(lambda: is_live(box))
    box.write("src/a.py", "by ana\n")
    recorded(box)
    until_housekeeping_has_run(box)  # nothing else shows of a change that is in order
    claim(box, "bo", "docs", task="t2")
    box.write("src/b.py")
    assert settled(box) == {"src/b.py": ""}


def test_a_linked_worktree_is_watched_for_itself(box, held):
    """Its index and HEAD lie elsewhere; what happens in the main worktree is none of its business."""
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


def test_what_git_ignores_is_nobodys_business_unless_it_is_tracked(box, held):
    """Build output comes and goes in a held directory."""
    box.write(".gitignore", "*.o\nbuild/\n")
    box.write("src/tracked.o")
    box.done("git", "add", "-f", ".gitignore", "src/tracked.o")
    box.done("git", "commit", "-qm", "ignore", agent="ana")
    box.write("src/build/x/y")
    box.write("src/a.o")
    box.write("src/tracked.o", "again\n")
    assert settled(box) == {"src/tracked.o": ""}

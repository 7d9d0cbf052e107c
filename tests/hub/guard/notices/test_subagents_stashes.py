"""A session hears of the work that one of its subagents has left in the stash."""

import pytest

from tests.hub.guard.commanding import box, repo, way
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]


@pytest.fixture
def session(box, repo):
    """A session in a turn. Its subagent ``first`` has changed src/a.py, and has finished."""
    session = SimulatedAgent.started(box, repo)
    session.event("UserPromptSubmit", prompt="fix all parts")
    session.append("src/a.py", "by the first", agent_id="first")
    session.event("SubagentStop", agent_id="first")
    return session


def heard_after(session, subagent):
    session.event("SubagentStop", agent_id=subagent)
    return session.heard_by_next_call()


def test_the_offered_stash_leaves_a_finished_siblings_files_alone(session):
    session.append("src/b.py", agent_id="second")
    session.write("own.py", agent_id="third")
    offered = way(session.begin_command("git stash -u", agent_id="third").refusal, "Only your own files")
    assert offered.endswith("-- own.py")


def test_a_finished_siblings_work_in_the_stash_is_reported_once(box, repo, session):
    assert session.run("git stash -q", agent_id="second").ok
    told = heard_after(session, "second")
    assert told.count("in src/a.py into the stash") == 1
    assert "stash" not in session.heard_by_next_call()
    session.event("Stop")
    assert "src/a.py in the stash" in box.synapse("status", cwd=repo).out
    assert session.run(told.rpartition("back: ")[2]).ok
    assert "by the first" in (repo / "src/a.py").read_text()
    assert "stash" not in box.synapse("status", cwd=repo).out


def test_the_sessions_own_work_in_a_subagents_stash_is_reported(session):
    session.append("src/b.py")
    assert session.run("git stash -q -- src/b.py", agent_id="second").ok
    assert "in src/b.py into the stash" in heard_after(session, "second")


def test_a_subagents_own_stash_is_reported_only_once_it_has_finished(session):
    session.append("src/b.py", agent_id="second")
    assert session.run("git stash -q -- src/b.py", agent_id="second").ok
    assert "stash" not in session.heard_by_next_call()
    assert "in src/b.py into the stash" in heard_after(session, "second")


def test_work_that_a_subagent_has_popped_again_is_not_reported(session):
    session.append("src/b.py", agent_id="second")
    assert session.run("git stash -q", agent_id="second").ok
    assert session.run("git stash pop -q", agent_id="second").ok
    assert "stash" not in heard_after(session, "second")


def test_a_sessions_own_stash_of_its_subagents_work_is_not_reported(session):
    assert "stash" not in session.run("git stash -q").told
    assert "stash" not in session.heard_by_next_call()

"""Background tasks that Claude Code marks as its own housekeeping keep no session working."""

import pytest

from synapse_git.agents.known_actors import KnownActors
from tests.hub.guard.commanding import box, repo
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo"]

UPKEEP = {"id": "upkeep", "type": "subagent", "ambient": True}


@pytest.fixture
def session(box, repo):
    session = SimulatedAgent.started(box, repo)
    session.event("UserPromptSubmit", prompt="go")
    session.append("src/a.py")
    return session


@pytest.mark.parametrize("kind", ["subagent", "workflow", "dream"])
def test_a_turn_ends_although_housekeeping_has_begun(box, session, kind):
    session.run("true", agent_id="upkeep")
    session.event("Stop", background_tasks=[UPKEEP | {"type": kind}])
    assert KnownActors(box.env).is_idle(session.name)


def test_a_call_of_housekeeping_after_the_turn_leaves_the_session_idle(box, session):
    session.event("Stop", background_tasks=[UPKEEP])
    assert session.run("true", agent_id="upkeep").ok
    assert KnownActors(box.env).is_idle(session.name)


def test_an_ordinary_subagent_beside_housekeeping_keeps_the_session_at_work(box, session):
    session.run("true", agent_id="helper")
    session.event("Stop", background_tasks=[UPKEEP, {"id": "helper", "type": "subagent", "ambient": False}])
    assert not KnownActors(box.env).is_idle(session.name)
    session.event("SubagentStop", agent_id="helper", background_tasks=[UPKEEP])
    session.event("Stop", background_tasks=[UPKEEP])
    assert KnownActors(box.env).is_idle(session.name)

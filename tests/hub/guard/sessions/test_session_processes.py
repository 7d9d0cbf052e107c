"""A session that is open in two terminals.

It ends when the last terminal closes, and counts as working while either terminal is in a turn.
"""

import pytest

from synapse_git.agents.known_actors import ActorState, WorkState
from synapse_git.client.hub_actors import HubActors
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until


@pytest.fixture
def first(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    agent = SimulatedAgent.started(box, route=OwnProcess)
    agent.event("UserPromptSubmit", prompt="add a rebate")
    agent.write("src/a.py")
    return agent


def continued(first):
    """Open the session of ``first`` in a second terminal."""
    return SimulatedAgent.started(first.box, session=first.session, route=OwnProcess, source="resume")


def test_events_in_a_second_terminal_do_not_end_the_first_ones_turn(box, first):
    def works():
        return HubActors(box.env).activities().get(first.name) is WorkState.WORKING

    second = continued(first)
    second.play_turn("how far are you?", ["true"])
    assert works()
    second.event("UserPromptSubmit", prompt="and now?")
    second.event("Interrupt")
    assert works()
    second.end_session(reason="clear")
    second.start_session("cleared", source="clear")
    assert works() and second.name != first.name
    continued(first).exit()
    assert works()

    killed = continued(first)
    box.done("synapse-git", "hub", "stop")
    killed.exit(suddenly=True)
    assert second.dry_run("git restore src/a.py").refusal
    assert works()


def test_a_turn_ends_with_its_process_and_a_session_with_its_last_process(box, first):
    name, second = first.name, continued(first)
    first.exit(suddenly=True)
    until(lambda: HubActors(box.env).is_idle(name))
    second.end_session()
    assert HubActors(box.env).state(name) is ActorState.ENDED


def test_a_turn_in_a_second_terminal_leaves_a_teammate_working(box, first):
    first.write("src/b.py", agent_id="axena-1")
    first.event("Stop", background_tasks=[{"id": "t1", "type": "teammate", "status": "running"}])
    second = continued(first)
    for _ in range(2):
        second.event("UserPromptSubmit", prompt="how far are you?")
        second.event("Stop", background_tasks=[])
    assert not HubActors(box.env).is_idle(first.name)
    first.event("UserPromptSubmit", prompt="stop the team")
    first.event("Stop", background_tasks=[])
    assert HubActors(box.env).is_idle(first.name)

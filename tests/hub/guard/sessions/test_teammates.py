"""A teammate that runs in its own process counts as a subagent of the session that leads the team."""

from functools import partial

import pytest

from synapse_git.agents import agent_names
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess, Teammate
from tests.support.waiting import until


@pytest.fixture
def lead(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    lead = SimulatedAgent.started(box, route=OwnProcess)
    lead.event("UserPromptSubmit", prompt="have a team mend b")
    return lead


def teammate_of(lead):
    teammate = SimulatedAgent.started(lead.box, route=partial(Teammate, lead=lead.session))
    teammate.event("UserPromptSubmit", prompt="<teammate-message>mend b</teammate-message>")
    return teammate


def session_names(box):
    return [session.name for session in agent_names.sessions(box.env)]


def test_the_lead_tidies_and_commits_after_its_teammate(box, lead):
    teammate = teammate_of(lead)
    teammate.write("src/b.py")
    teammate.write("probe.txt")
    teammate.event("Stop")
    lead.run("rm probe.txt")
    lead.run("git add -A && git commit -qm mended")
    assert box.done("git", "status", "--porcelain") == ""


def test_undo_takes_back_the_leads_turn_with_its_teammates_edits(box, lead):
    teammate = teammate_of(lead)
    lead.write("src/a.py")
    teammate.write("src/b.py")
    teammate.event("Stop")
    lead.event("Stop", background_tasks=[])
    box.done("synapse-git", "undo")
    assert box.done("git", "status", "--porcelain") == ""


def test_a_teammate_commits_its_own_lines_under_its_leads_name(box, lead):
    teammate = teammate_of(lead)
    teammate.write("src/b.py")
    teammate.run("synapse-git commit -m mended")
    assert box.done("git", "status", "--porcelain") == ""
    assert session_names(box) == [lead.name]


def test_a_working_teammate_stays_protected_until_it_exits(box, lead):
    """The end of its lead's turn does not end the protection."""
    teammate, other = teammate_of(lead), teammate_of(lead)
    teammate.write("src/b.py")
    lead.event("Stop", background_tasks=[])
    lead.event("UserPromptSubmit", prompt="how far are they?")
    assert other.dry_run("git restore src/b.py").refusal
    teammate.exit(suddenly=True)
    until(lambda: other.run("git commit -qm mended src/b.py", check=False).ok)


def test_a_teammate_becomes_a_separate_session_when_its_lead_exits(box, lead):
    teammate = teammate_of(lead)
    lead.write("src/a.py")
    lead.exit()
    teammate.write("src/b.py")
    teammate.run("synapse-git commit -m mended")
    assert box.done("git", "diff", "--name-only").split() == ["src/a.py"]

"""Helpers that create commits and additional agent sessions for the web page to show."""

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess


def commit_all(box):
    box.done("sh", "-c", "git add . && git commit -qm all")


def another_session(box, session):
    return SimulatedAgent.started(box, box.cwd, session, route=OwnProcess, batches=False)

"""Helpers for tests in which the user reviews an agent's turns in the web page."""

from contextlib import contextmanager

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess


def start_agent(box, cwd=None):
    """Start an agent in a separate process, so that the test's own commands count as the user's."""
    return SimulatedAgent.started(box, cwd, route=OwnProcess, batches=False)


@contextmanager
def turn(agent, prompt):
    agent.event("UserPromptSubmit", prompt=prompt)
    yield
    agent.event("Stop")


def link(box, *options, **given):
    """Run ``synapse-git web``, and return the page's URL."""
    return box.done("synapse-git", "web", "--no-browser", *options, **given).strip()

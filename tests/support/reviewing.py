"""A person who reviews an agent's turns in the page."""

from contextlib import contextmanager

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess


def start_agent(box, cwd=None):
    """It has a process of its own, so the commands of this process are the person's."""
    return SimulatedAgent.started(box, cwd, route=OwnProcess, batches=False)


@contextmanager
def turn(agent, prompt):
    agent.event("UserPromptSubmit", prompt=prompt)
    yield
    agent.event("Stop")


def link(box, *options, **given):
    return box.done("synapse-git", "web", "--no-browser", *options, **given).strip()

"""A session of Claude Code that a person attends, and the file that it waits for."""

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

FILE = "src/a.py"


def attended(box):
    agent = SimulatedAgent.started(box, route=OwnProcess, env={ATTENDED: "1"})
    agent.event("UserPromptSubmit", prompt="change the basket")
    return agent

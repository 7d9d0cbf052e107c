"""A Claude Code session with a user present, and the file that such sessions wait for in tests."""

from synapse_git.client.hook_protocol import ATTENDED
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

FILE = "src/a.py"


def attended(box):
    """Start a Claude Code session with a user present, and begin its first turn."""
    agent = SimulatedAgent.started(box, route=OwnProcess, env={ATTENDED: "1"})
    agent.event("UserPromptSubmit", prompt="change the basket")
    return agent

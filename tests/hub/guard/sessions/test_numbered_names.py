"""A name that somebody has chosen may look like a generated one, as in the manual's examples."""

from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks


def test_a_generated_name_skips_a_chosen_name_of_the_same_form(box, repo, claude):
    """The session with the generated name ends as usual, so a later session may commit its work."""
    played = SimulatedAgent(box, repo, route=InstalledHooks, env={"SYNAPSE_AGENT": "claude-1"})
    played.event("UserPromptSubmit", prompt="Play")
    real = claude("one")
    assert real.name == "claude-2"
    real.append("src/a.py")
    real.exit()
    box.stop_hub()
    claude("two").run("git commit -qam work")

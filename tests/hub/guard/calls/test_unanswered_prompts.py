"""A prompt that gets no answer has no Stop hook, but leaves the agent idle."""

import json
from datetime import UTC, datetime

from synapse_git.client.hub_actors import HubActors
from tests.simulated_agent.agent import SimulatedAgent

BLOCKED = "UserPromptSubmit operation blocked by hook:\nNo secrets"
FAILED_SKILL = '<local-command-stderr>Shell command failed for pattern "!`false`"</local-command-stderr>'


def test_the_agent_is_idle_unless_a_turn_still_runs(box, repo):
    box.done("synapse-git", "hub", "start")
    transcript = box.home / "transcript.jsonl"
    agent = SimulatedAgent.started(box)
    agent.in_every_payload = {"transcript_path": str(transcript)}

    def is_idle_after_prompt(logged):
        agent.event("UserPromptSubmit", prompt="go on")
        with transcript.open("a") as file:
            entry = {"type": "system", "content": logged, "timestamp": datetime.now(UTC).isoformat()}
            print(json.dumps(entry), file=file)
        SimulatedAgent.started(box)  # at a session's start the hub reads the transcripts
        return HubActors(box.env).is_idle(agent.name)

    assert is_idle_after_prompt(BLOCKED)
    assert is_idle_after_prompt(FAILED_SKILL)
    assert not is_idle_after_prompt("anything else")
    assert not is_idle_after_prompt(BLOCKED)
    agent.event("Interrupt", source="user", reason="stop")
    assert HubActors(box.env).is_idle(agent.name)

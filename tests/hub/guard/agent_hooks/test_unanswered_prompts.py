"""No Stop hook follows a prompt that gets no answer, but the agent must still count as idle."""

import json
from datetime import UTC, datetime

from synapse_git.agents import agent_tasks
from synapse_git.client.hub_actors import HubActors
from tests.simulated_agent.agent import SimulatedAgent

BLOCKED = "UserPromptSubmit operation blocked by hook:\nNo secrets"
FAILED_SKILL = '<local-command-stderr>Shell command failed for pattern "!`false`"</local-command-stderr>'


def log(transcript, content):
    entry = {"type": "system", "content": content, "timestamp": datetime.now(UTC).isoformat()}
    with transcript.open("a") as file:
        print(json.dumps(entry), file=file)


def test_an_unanswered_prompt_leaves_the_agent_idle_unless_mid_turn(box, repo):
    box.done("synapse-git", "hub", "start")
    transcript = box.home / "transcript.jsonl"
    agent = SimulatedAgent.started(box)
    agent.in_every_payload = {"transcript_path": str(transcript)}

    def is_idle_after_prompt(logged):
        agent.event("UserPromptSubmit", prompt="go on")
        log(transcript, logged)
        SimulatedAgent.started(box)  # at a session's start the hub reads the transcripts
        return HubActors(box.env).is_idle(agent.name)

    assert is_idle_after_prompt(BLOCKED)
    assert is_idle_after_prompt(FAILED_SKILL)
    assert not is_idle_after_prompt(f"{BLOCKED}\nOriginal prompt: undo")
    assert not is_idle_after_prompt("anything else")
    assert not is_idle_after_prompt(BLOCKED)
    agent.event("Interrupt", source="user", reason="stop")
    assert HubActors(box.env).is_idle(agent.name)


def test_a_blocked_prompt_is_neither_a_task_nor_a_turn(box, repo):
    box.done("synapse-git", "hub", "start")
    transcript = box.home / "transcript.jsonl"
    agent, neighbour = SimulatedAgent.started(box), SimulatedAgent.started(box)
    agent.in_every_payload = {"transcript_path": str(transcript)}

    def blocked(prompt):
        agent.event("UserPromptSubmit", prompt=prompt)
        log(transcript, f"{BLOCKED}\n\nOriginal prompt: {prompt}")

    blocked("use the password first-secret")
    assert "secret" not in neighbour.event("UserPromptSubmit", prompt="look").text
    assert not agent_tasks.of(box.env, agent.name).requests

    agent.event("UserPromptSubmit", prompt="change a")
    blocked("a secret during the turn")
    agent.write("src/a.py")
    agent.event("Stop")
    blocked("go on")
    blocked("a secret after the turn")
    neighbour.event("Stop")

    assert agent_tasks.of(box.env, agent.name).requests == ("change a",)
    listed = box.done("synapse-git", "turns", agent.name, "--json")
    assert "change a" in listed and "secret" not in listed and "go on" not in listed
    box.done("synapse-git", "undo", agent.name, "--turn", "1")
    assert not box.done("git", "status", "--porcelain")

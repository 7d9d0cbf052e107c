"""The commands in a skill's text, which Claude Code runs while it loads the skill."""

import json

import pytest

from synapse_git.agents.programs.claude import SKILL_EVENT
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess


@pytest.fixture
def agent(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    return SimulatedAgent.started(box, route=OwnProcess, env={"CLAUDE_CODE_SESSION_ATTENDED": "1"})


def announce(agent, command):
    """Return the decision in the hook's answer, which is empty if the command may run."""
    call = {"tool_name": "Bash", "tool_input": {"command": command}, "tool_use_id": command}
    payload = {"session_id": agent.session, "cwd": str(agent.cwd), "hook_event_name": SKILL_EVENT, **call}
    (ended,) = agent.fire(SKILL_EVENT, json.dumps(payload).encode())
    return json.loads(ended.out).get("hookSpecificOutput", {})


def test_a_skill_may_read_but_not_commit_a_working_agents_lines(box, agent):
    agent.event("UserPromptSubmit", prompt="look around")
    other = SimulatedAgent.started(box)
    other.event("UserPromptSubmit", prompt="rework b")
    other.write("src/b.py", "half done\n")

    assert announce(agent, "git status --short && git diff") == {}
    decision = announce(agent, "git add -A && git commit -qm work")
    assert (decision["hookEventName"], decision["permissionDecision"]) == (SKILL_EVENT, "deny")
    assert "src/b.py" in decision["permissionDecisionReason"]

    command = "git commit -qam work"  # Git's hook judges this one, and must not take it for the person's
    assert announce(agent, command) == {}
    assert "src/b.py" in agent.shell(command).text
    assert box.done("git", "diff", "--name-only").split() == ["src/b.py"]


def test_a_skill_discards_the_users_edit_only_after_allow(box, agent):
    box.write("src/a.py", "by hand\n")
    decision = announce(agent, "git checkout -- .")
    assert decision["permissionDecision"] == "deny"
    assert "synapse-git allow" in decision["permissionDecisionReason"]
    box.done("synapse-git", "allow")
    assert announce(agent, "git checkout -- .") == {}


def test_concurrent_skill_commands_are_attributed_to_the_agent(box, agent):
    agent.event("UserPromptSubmit", prompt="take notes")
    assert announce(agent, "echo note >notes.txt") == announce(agent, "git status") == {}
    agent.shell("echo note >notes.txt")
    agent.event("Stop")
    assert "notes.txt" in box.done("synapse-git", "diff", agent.name)

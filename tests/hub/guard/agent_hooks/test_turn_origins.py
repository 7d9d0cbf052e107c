"""Turns that the user does not start: scheduled prompts (ticks), goal rounds, and running workflows."""

import json

import pytest

from synapse_git.agents import agent_tasks, pending_calls
from tests.simulated_agent.agent import SimulatedAgent

TICK = "check whether CI has finished"
SCHEDULES = [{"id": "c1", "schedule": "*/5 * * * *", "recurring": True, "prompt": TICK}]


@pytest.fixture
def agent(box, repo):
    """Claude Code with a schedule, after one turn that the user started."""
    agent = SimulatedAgent.started(box, env={"CLAUDE_CODE_SESSION_ATTENDED": "1"})
    agent.event("UserPromptSubmit", prompt="add the rebate")
    agent.write("src/a.py", "rebate\n")
    agent.event("Stop", session_crons=SCHEDULES)
    return agent


def prompts_of_turns(box):
    return [turn["prompt"] for turn in box.synapse("turns", "--all", "--json").json()["turns"]]


@pytest.mark.parametrize(("prompt", "marks"), [(TICK, {}), ("look again", {"source": "loop_wakeup"})])
def test_a_tick_is_a_turn_only_if_it_changes_something(box, agent, prompt, marks):
    before = agent_tasks.of(box.env, agent.name)
    agent.event("UserPromptSubmit", prompt=prompt, **marks)
    agent.run("git status --short")
    assert agent_tasks.of(box.env, agent.name).working
    agent.event("Stop", session_crons=SCHEDULES)
    after = agent_tasks.of(box.env, agent.name)
    assert after._replace(since=0, reported_prompt="") == before._replace(since=0, reported_prompt="")
    assert prompts_of_turns(box) == ["add the rebate"]

    agent.event("UserPromptSubmit", prompt=prompt, **marks)
    agent.write("src/b.py", "fixed\n")
    agent.event("Stop", session_crons=SCHEDULES)
    assert sorted(prompts_of_turns(box)) == ["add the rebate", prompt]
    assert agent_tasks.of(box.env, agent.name).shown == "add the rebate"
    box.done("synapse-git", "undo")
    assert box.done("git", "diff", "--name-only").split() == ["src/a.py"]


def test_ticks_that_keep_failing_are_reported_once(box, agent):
    for _ in range(3):
        agent.event("UserPromptSubmit", prompt=TICK)
        agent.event("StopFailure", error="rate_limit")
    assert box.synapse("status").out.count(f"{agent.name} failed") == 1
    assert sorted(prompts_of_turns(box)) == ["add the rebate", TICK]


def test_a_schedules_text_typed_by_the_user_is_a_request(box, agent):
    agent.event("UserPromptSubmit", prompt=TICK, source="user")
    assert agent_tasks.of(box.env, agent.name).shown == TICK


def test_only_the_users_prompt_ends_a_question(box, agent):
    box.write("src/b.py", "by hand\n")
    agent.event("UserPromptSubmit", prompt="start afresh")
    assert agent.begin("Bash", {"command": "git reset --hard"}).reason
    agent.event("UserPromptSubmit", prompt=TICK)
    assert pending_calls.waiting(box.env)
    agent.event("UserPromptSubmit", prompt="leave it")
    assert not pending_calls.waiting(box.env)


def test_a_session_counts_as_working_until_its_workflow_ends(box, agent):
    running = [{"id": "w1", "type": "workflow", "status": "running"}]
    agent.event("UserPromptSubmit", prompt="migrate all")
    agent.event("Stop", background_tasks=running, session_crons=SCHEDULES)
    agent.event("UserPromptSubmit", prompt=TICK)
    agent.write("src/b.py", "half done\n", agent_id="step")
    agent.event("Stop", background_tasks=running)
    agent.event("SubagentStop", agent_id="step", background_tasks=running)
    other = SimulatedAgent.started(box, env=agent.env)
    for _ in range(2):  # the repeat would ask about an idle agent's work
        assert f"{agent.name} is working" in other.dry_run("git reset --hard").refusal
    agent.event("UserPromptSubmit", prompt="<task-notification>done</task-notification>")
    agent.event("Stop", background_tasks=[])
    assert not agent_tasks.of(box.env, agent.name).working
    assert sorted(filter(None, prompts_of_turns(box))) == ["add the rebate", "migrate all"]


def test_the_rounds_of_one_goal_are_one_turn(box, repo):
    codex = SimulatedAgent.started(box, program="codex")
    transcript = box.home / "rollout-goal.jsonl"

    def play_round(objective, path):
        entries = [
            {"type": "thread_goal_updated", "goal": {"objective": objective}},
            {"type": "task_started", "turn_attribution": {"turn_id": path, "turn_trigger": "goal"}},
        ]
        with transcript.open("a") as file:
            file.writelines(json.dumps({"payload": entry}) + "\n" for entry in entries)
        codex.in_every_payload = {"turn_id": path, "transcript_path": str(transcript)}
        codex.write(path)
        codex.event("Stop")

    play_round("add prices", "prices.py")
    play_round("add taxes", "rates.py")
    play_round("add taxes", "taxes.py")
    assert sorted(prompts_of_turns(box)) == ["add prices", "add taxes"]
    box.done("synapse-git", "undo")
    assert box.done("git", "status", "--porcelain").split() == ["??", "prices.py"]

"""Tests that an agent is notified of others' work before it writes, and of the reason why its edit failed."""

import pytest

from tests.simulated_agent.agent import SimulatedAgent

PROMPTS = {"claude": "UserPromptSubmit", "codex": "UserPromptSubmit", "gemini": "BeforeAgent"}


@pytest.mark.parametrize("program", PROMPTS)
def test_the_prompt_hook_reports_working_agents_and_the_users_edits(box, repo, program):
    box.write("src/b.py", "by hand\n")
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box, program=program)
    assert first.event("UserPromptSubmit", prompt="add a cart").text == ""
    heard = second.event(PROMPTS[program], prompt="add a search").text
    assert ('claude-1 (its task: "add a cart")' in heard, "the user has edited src/b.py" in heard) == (True, True)
    assert "add a search" in first.run("true").text


def test_copilot_is_notified_at_its_first_call_instead_of_its_prompt(box, repo):
    """Copilot's prompt hook cannot pass text on to the agent."""
    first, second = SimulatedAgent.started(box), SimulatedAgent.started(box, program="copilot")
    first.event("UserPromptSubmit", prompt="add a cart")
    assert second.event("userPromptSubmitted", prompt="add a search", sessionId=second.session).text == ""
    assert "add a cart" in second.end_edit(repo / "src/a.py").text


def test_an_idle_agent_without_changes_and_one_in_another_worktree_are_not_mentioned(box, repo):
    box.done("git", "worktree", "add", "-q", "../other")
    idle, moved, agent = (SimulatedAgent.started(box) for _ in range(3))
    idle.event("UserPromptSubmit", prompt="explain this")
    idle.event("Stop")
    moved.event("UserPromptSubmit", prompt="work elsewhere", cwd=str(repo.parent / "other"))
    assert agent.event("UserPromptSubmit", prompt="add a search").text == ""


@pytest.mark.parametrize("by_batch", [False, True])
def test_a_failed_edit_names_the_agent_that_just_changed_the_file(box, repo, by_batch):
    agent, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    other.edit("src/a.py", "1", "2")
    given = {"file_path": str(repo / "src/a.py"), "old_string": "a = 1", "new_string": "a = 3"}
    if by_batch:
        response = "<tool_use_error>String to replace not found in file.</tool_use_error>"
        calls = [{"tool_name": "Edit", "tool_input": given, "tool_response": response}]
        failure = agent.event("PostToolBatch", tool_calls=calls)
    else:
        failure = agent.end(agent.begin("Edit", given), failed=True)
    assert f"{other.name} changed src/a.py" in failure.text
    assert "was made" not in failure.text

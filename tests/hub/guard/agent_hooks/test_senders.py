"""An agent program is identified by its payload, whichever program's hook delivers it.

A call that several hooks report is checked only once.
"""

import json

import pytest

from tests.hub.guard.agent_hooks.senders import MARKS, SHELLS, sender
from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent

__all__ = ["box", "repo", "sender"]


def owners(box, repo):
    return {claim["owner"] for claim in box.synapse("status", "--json", cwd=repo).json()["claims"]}


@pytest.mark.parametrize("name", SHELLS)
def test_a_call_that_two_hooks_report_is_judged_once(box, repo, sender, name):
    agent = sender(MARKS[name], "claude", name)
    sh(box, repo, "echo mine >>src/a.py")
    agent.send("SessionStart")
    discard = SHELLS[name], {"command": "git checkout -- ."}
    assert all("deny" in answer for answer in agent.before(*discard))
    sh(box, repo, "synapse-git allow")
    assert agent.before(*discard) == ["{}", "{}"]
    shown = box.done("synapse-git", "status", cwd=repo)
    assert f"{name}-" in shown and "claude-" not in shown and "copilot-" not in shown


def test_an_imported_hook_uses_the_senders_event_name(box, repo, sender):
    sh(box, repo, "echo mine >>src/a.py")
    agent = sender(MARKS["gemini"], "claude")
    (answer,) = agent.before("run_shell_command", {"command": "git checkout -- ."}, hook_event_name="BeforeTool")
    assert json.loads(answer)["decision"] == "deny"


def test_grok_is_greeted_once_with_the_result_of_its_first_tool(box, repo, sender):
    box.done("synapse-git", "claim", "src/b.py", agent="ana", cwd=repo)
    grok = sender(MARKS["grok"], "claude", "grok")
    assert grok.send("SessionStart") == ["{}", "{}"]
    assert "".join(grok.write(repo / "one.py")).count("Others have claimed these files") == 1
    assert grok.write(repo / "two.py") == ["{}", "{}"]


def test_a_grok_subagent_belongs_to_the_session_in_its_process(box, repo, sender):
    grok = sender(MARKS["grok"], "grok")
    grok.send("SessionStart")
    grok.write(repo / "one.py")
    (name,) = owners(box, repo)
    subagent = {"session_id": "of-its-own", "subagentType": "general-purpose"}
    grok.write(repo / "two.py", **subagent)
    assert {owner.partition("/")[0] for owner in owners(box, repo)} == {name}
    box.done("sh", "-c", "synapse-git claim docs", cwd=repo, env={"GROK_SESSION_ID": "of-its-own"})
    grok.send("SubagentStop", **subagent)
    grok.send("SessionEnd", **subagent)
    assert owners(box, repo) == {name}


def test_a_write_with_truncated_input_from_grok_is_still_checked(box, repo, sender):
    box.done("synapse-git", "claim", "src/b.py", agent="ana", cwd=repo)
    start = json.dumps({"file_path": f"{repo}/src/b.py", "content": "x" * 100})[:-20]
    (answer,) = sender(MARKS["grok"], "grok").before("write", f"{start} [truncated]", toolInputTruncated=True)
    assert "held by ana" in answer


def test_the_empty_prompt_after_qwens_tool_calls_is_ignored(box, repo, sender):
    qwen = sender(MARKS["qwen"], "qwen")
    qwen.send("SessionStart")
    qwen.send("UserPromptSubmit", prompt="Add a cart, with the text of a file", submitted_prompt="Add a cart")
    for event in ("PreToolUse", "PostToolUse"):
        qwen.send(event, tool_name="run_shell_command", tool_input={"command": "ls"})
    qwen.send("Stop")
    qwen.send("UserPromptSubmit", prompt="")
    shown = box.done("synapse-git", "status", cwd=repo)
    assert "idle" in shown and "Add a cart" in shown and "with the text" not in shown


def test_a_worktree_removal_tool_is_stopped_by_anothers_work(box, repo, sender):
    worktree = repo / ".qwen/worktrees/w"
    sh(box, repo, f"git worktree add -q --detach {worktree}")
    other = SimulatedAgent(box, worktree)
    assert other.write("new.py").ok
    removal = {"name": "w", "action": "remove", "discard_changes": True}
    qwen = sender(MARKS["qwen"], "qwen")
    assert other.name in qwen.before("exit_worktree", removal)[0]
    assert qwen.before("exit_worktree", removal | {"action": "keep"}) == ["{}"]
    call = {"tool_name": "mcp__opencode__worktree_remove", "tool_input": {"directory": str(worktree), "force": True}}
    assert other.name in sender({}, "opencode").send("tool.execute.before", **call)[0]


@pytest.mark.parametrize("marks", [{}, {"timestamp": "now"}])
def test_calls_of_an_unknown_sender_are_reported_as_unchecked(box, repo, sender, marks):
    stranger = sender(marks, "claude")
    for harmless in ("read_file", "TodoWrite", "get_terminal_output", "Glob"):
        assert stranger.before(harmless, {"path": "src/a.py"}) == ["{}"]
    assert "not checked in" not in box.synapse("status", cwd=repo).text
    assert "deny" in stranger.before("launch", {"cmd": "git reset --hard"})[0]
    assert "deny" not in stranger.before("launch", {"cmd": "git status"})[0]
    assert "deny" not in stranger.before("patch_file", {"target": "src/a.py"})[0]
    assert "2 calls of agents were not checked" in box.synapse("status", cwd=repo).text


def test_doctor_says_that_an_unreadable_sender_is_not_checked(box, repo, sender):
    sender({}, "claude").send("PreToolUse", action={"write": "src/a.py"})
    told = box.synapse("doctor", cwd=repo).out
    assert f"the calls of an agent in {repo} are not checked" in told and "all is well" not in told


@pytest.mark.parametrize(
    ("name", "tool", "given", "more"),
    [
        ("grok", "run_terminal_command", '{"command": "python3 - <<E', {"toolInputTruncated": True}),
        ("claude", "Write", {"filepath": "src/a.py", "content": "x"}, {}),
        ("claude", "Bash", {"cmd": "ls"}, {}),
        ("claude", "Bash", {"command": 5}, {}),
    ],
)
def test_one_unreadable_call_does_not_make_its_agent_unchecked(box, repo, sender, name, tool, given, more):
    sender(MARKS.get(name, {}), name).before(tool, given, **more)
    assert "not checked in" in box.synapse("status", cwd=repo).text
    assert f"the calls of an agent in {repo} are" not in box.synapse("doctor", cwd=repo).out

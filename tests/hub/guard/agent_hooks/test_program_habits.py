"""Quirks of individual agent programs: their questions, user-typed commands, and subagents' worktrees."""

import json
import os
import shutil

import pytest

from tests.hub.guard.agent_hooks.senders import MARKS, SHELLS, sender
from tests.hub.guard.commanding import box, repo, sh
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess

__all__ = ["box", "repo", "sender"]

DISCARD = {"command": "git checkout -- src/a.py"}


@pytest.fixture
def started(box, repo, sender):
    """A factory that starts an agent with installed hooks in a separate process."""
    screen, terminal = os.openpty()

    def start(name, *, has_terminal=True, **marks):
        box.done("synapse-git", "agents", "install", name, "--user", cwd=repo)
        agent = sender(MARKS[name] | marks, name)
        agent.routes = [OwnProcess(box, name, repo, os.ttyname(terminal) if has_terminal else "")]
        agent.send("SessionStart")
        agents.append(agent)
        return agent

    agents = []
    yield start
    for agent in agents:
        agent.send("SessionEnd")
        agent.routes.pop().close()
    os.close(screen)
    os.close(terminal)


def decision(answers):
    output = json.loads(answers[0])["hookSpecificOutput"]
    return output["permissionDecision"], output["permissionDecisionReason"]


def writers(box, root):
    shown = box.done("synapse-git", "diff", "--stat", cwd=root)
    return {line.split()[1].partition("-")[0] for line in shown.splitlines() if line.startswith("# ")}


@pytest.mark.parametrize(
    ("name", "mode", "has_terminal", "expected"),
    [
        ("grok", "default", True, "ask"),
        ("grok", "bypassPermissions", True, "deny"),
        ("qwen", "yolo", True, "ask"),
        ("qwen", "default", False, "deny"),
    ],
)
def test_a_program_asks_only_if_a_user_can_answer(box, repo, started, name, mode, has_terminal, expected):
    sh(box, repo, "echo mine >>src/a.py")
    agent = started(name, has_terminal=has_terminal, permission_mode=mode)
    assert decision(agent.before(SHELLS[name], DISCARD))[0] == expected


def test_grok_gets_a_denial_for_long_questions_and_declines_are_logged(box, repo, started):
    """Grok would truncate a question of more than 256 characters."""
    name = "n" * 220
    sh(box, repo, f"echo mine >>src/a.py; echo mine >{name}")
    grok = started("grok", permission_mode="default")
    verdict, reason = decision(grok.before(SHELLS["grok"], {"command": "git clean -f"}))
    assert verdict == "deny" and len(reason) <= 256 and "synapse-git allow" in reason
    grok.before(SHELLS["grok"], DISCARD)
    grok.send("PermissionDenied", **grok.call)
    assert "was declined" in box.done("synapse-git", "log", cwd=repo)


def test_advice_too_long_for_groks_denial_follows_the_next_call(box, repo, sender):
    grok = sender(MARKS["grok"], "grok")
    value = "v" * 250
    _, reason = decision(grok.before(SHELLS["grok"], {"command": f"git config synapse.guard.hubDown {value}"}))
    assert len(reason) <= 256 and reason.endswith("true") and "vv" not in reason
    grok.before(SHELLS["grok"], {"command": "true"})
    assert value in grok.send("PostToolUse", **grok.call)[0]


@pytest.mark.parametrize(
    ("name", "of_tools", "of_all", "wrapper"),
    [
        ("grok", "GROK_SESSION_ID", "GIT_SEQUENCE_EDITOR", ""),
        ("codex", "CODEX_TOOL_CALL_ID", "CODEX_THREAD_ID CODEX_VERSION", ""),
        ("qwen", "QWEN_CODE", "QWEN_CODE_SESSION_ID", "; __code=$?; pwd > ~/shell_pwd_1.tmp; exit $__code"),
    ],
)
def test_a_commit_typed_in_an_agents_terminal_is_the_users(box, repo, started, name, of_tools, of_all, wrapper):
    agent = started(name)
    sh(box, repo, "echo mine >>src/a.py")
    env = dict.fromkeys(of_all.split(), agent.session)
    unknown = agent.routes[0].run(["sh", "-c", "git commit -am typed"], env | {of_tools: agent.session})
    assert "they need another terminal" in unknown.err
    assert "1 file changed" in agent.routes[0].run(["sh", "-c", f"git commit -am typed{wrapper}"], env).out


def test_grok_gets_commit_advice_despite_a_long_commit_message(box, repo, sender):
    grok = sender(MARKS["grok"], "grok")
    grok.write(repo / "src/b.py")
    sh(box, repo, "echo mine >>src/a.py")
    _, reason = decision(grok.before(SHELLS["grok"], {"command": f"git commit -am {'m' * 70}"}))
    assert len(reason) <= 256 and "run any command" in reason and "synapse-git allow" in reason
    grok.before(SHELLS["grok"], {"command": "true"})
    assert "Commit only your own" in grok.send("PostToolUse", **grok.call)[0]


def test_groks_reminder_starts_no_turn_and_a_new_chat_ends_the_old(box, repo, started):
    grok = started("grok")
    grok.send("UserPromptSubmit", prompt="Add a cart")
    grok.before("write", {"file_path": f"{repo}/cart.py", "content": "cart\n"})
    (repo / "cart.py").write_text("cart\n")
    grok.send("PostToolUse", **grok.call)
    grok.send("UserPromptSubmit", prompt="<system-reminder>A task has ended</system-reminder>")
    grok.send("Stop")
    assert "turn 2" not in box.done("synapse-git", "log", cwd=repo)
    grok.common["session_id"] = "next-chat"
    grok.send("SessionStart", source="new")
    assert grok.before(SHELLS["grok"], {"command": "rm cart.py"})[0].strip() == "{}"


def test_a_hashline_edit_is_checked_by_the_lines_it_changes(box, repo, sender):
    sh(box, repo, "seq -f 'line%g = 1' 30 >long.py; git add long.py; git commit -qm long")
    assert SimulatedAgent(box, repo).edit("long.py", "line20 = 1", "theirs = 2").ok
    grok = sender(MARKS["grok"], "grok")

    def edit(*edits):
        return grok.before("hashline_edit", {"file_path": f"{repo}/long.py", "edits": edits})[0]

    removal = {"op": "replace", "anchor": "2:ab", "end_anchor": "9:cd", "content": ""}
    assert "deny" in edit(removal, {"op": "replace", "anchor": "20:ef", "content": "print()"})
    assert "deny" in edit({"op": "write", "content": "print()\n"})
    assert edit(removal, {"op": "insert_after", "anchor": "EOF", "content": "print()"}) == "{}"


def test_copies_in_a_worktree_of_grok_keep_their_writers(box, repo, sender):
    grok = sender(MARKS["grok"], "grok")
    grok.write(repo / "src/new.py")
    sh(box, repo, "echo mine >>src/a.py")
    copy = repo.parent / "subagent-s2"
    sh(box, repo, f"git worktree add -q --detach {copy}")
    shutil.copytree(repo / "src", copy / "src", dirs_exist_ok=True)
    grok.send("UserPromptSubmit", prompt="help", cwd=str(copy), session_id="s2", subagentType="any")
    assert writers(box, copy) == {"grok", "you"}


@pytest.mark.parametrize("count", [1, 2])
def test_qwens_subagents_are_found_in_their_worktrees(box, repo, sender, count):
    sh(box, repo, "echo .qwen >>.git/info/exclude; echo mine >>src/a.py")
    qwen = sender(MARKS["qwen"], "qwen")
    qwen.send("SessionStart")
    qwen.before("agent", {}, tool_call_id="plain")
    for number in range(count):
        qwen.before("agent", {"isolation": "worktree"}, tool_call_id=f"c{number}")
    for number in range(count):
        sh(box, repo, f"git worktree add -q --detach .qwen/worktrees/agent-{number}")
    worktree = repo / ".qwen/worktrees/agent-0"
    (answer,) = qwen.before(SHELLS["qwen"], {"command": "echo new >>src/b.py"}, agent_id="helper-c0")
    if count > 1:
        assert "cd /PATH && COMMAND" in answer
        qwen.before(SHELLS["qwen"], {"command": f"cd {worktree} && echo new >>src/b.py"}, agent_id="helper-c0")
    sh(box, worktree, "echo new >>src/b.py")
    qwen.send("PostToolUse", **qwen.call)
    assert writers(box, worktree) == {"qwen"}

    assert "deny" in qwen.before(SHELLS["qwen"], DISCARD, agent_id="helper-plain")[0]
    assert qwen.before(SHELLS["qwen"], DISCARD, agent_id=f"helper-c{count - 1}") == ["{}"]


def test_a_read_only_cd_does_not_assign_a_subagent_to_a_worktree(box, repo, sender):
    """The hub did not see this subagent start, so it does not know where the subagent works."""
    worktree = repo / ".qwen/worktrees/agent-0"
    sh(box, repo, f"echo .qwen >>.git/info/exclude; echo mine >>src/a.py; git worktree add -q --detach {worktree}")
    qwen = sender(MARKS["qwen"], "qwen")

    def answer(command):
        return qwen.before(SHELLS["qwen"], {"command": command}, agent_id="reviewer-c1")[0]

    assert answer(f"cd {worktree} && git diff") == "{}"
    assert "cd /PATH && COMMAND" in answer(DISCARD["command"])
    assert "would discard" in answer(f"cd {repo} && {DISCARD['command']}")
    assert "would discard" in answer(DISCARD["command"])


def test_a_subagent_is_warned_once_of_an_unexpected_worktree_change(box, repo, sender):
    """The subagent's directory has changed although it ran no `cd`."""
    other = repo.parent / "drifted"
    sh(box, repo, f"git worktree add -q --detach {other}")
    claude = sender({}, "claude")

    def heard(directory, command="true"):
        claude.before("Bash", {"command": command}, cwd=str(directory), agent_id="a1")
        return claude.send("PostToolUse", **claude.call)[0]

    heard(repo, "cd src && ls")
    assert f"go back:  cd {repo}" in heard(other)
    assert "go back" not in heard(other)
    claude.before("Bash", {"command": f"cd {repo}"}, cwd=str(other), agent_id="a1")
    assert "go back" not in claude.send("PostToolUse", **claude.call | {"cwd": str(repo)})[0]
    assert "go back" not in heard(repo)


@pytest.mark.parametrize("token", ["80cd0bc56c30", "9facf225-b4d3-4bda-9d15-860d45476dea"])
def test_an_edit_is_the_agents_although_its_temporary_file_was_seen(box, repo, sender, token):
    qwen = sender(MARKS["qwen"], "qwen")
    content = "total = sum(prices)\n"
    qwen.before("write_file", {"file_path": f"{repo}/src/a.py", "content": content})
    temporary = repo / f"src/a.py.{token}.tmp"
    temporary.write_text(content)
    assert writers(box, repo) == set()
    temporary.rename(repo / "src/a.py")
    qwen.send("PostToolUse", **qwen.call)
    assert writers(box, repo) == {"qwen"}

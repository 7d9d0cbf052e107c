"""If any step of the guard fails, calls that may discard work are denied. Others are allowed with a note."""

import json
import shutil
import time

import pytest

from synapse_git.base import constants
from synapse_hub.guard.agent_hooks import unchecked
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import InstalledHooks

RESET = "git reset -q --hard"


@pytest.fixture
def broken_git(box):
    """A file of shell code that runs before each Git call of the hub."""
    script = box.home / "before-git"
    script.write_text("")
    wrapper = box.write("git", f'#!/bin/sh\n. "{script}"\nexec {shutil.which("git")} "$@"\n', cwd=box.home / "bin")
    wrapper.chmod(0o755)
    box.env["PATH"] = box.env["PATH"].replace(":", f":{wrapper.parent}:", 1)
    return script


@pytest.fixture
def agent(box, broken_git, repo):
    """A session in a checkout where the user has an uncommitted edit."""
    box.done("synapse-git", "agents", "install", "claude", "--user")
    box.write("src/b.py", "by hand\n")
    return SimulatedAgent(box, repo, "one", route=InstalledHooks)


def decision(agent, command):
    call = agent.begin_command(command)
    return call.decision, call.text


@pytest.mark.parametrize("where", ["git", "file"])
def test_an_invalid_setting_uses_the_defaults_and_is_reported_once(box, agent, where):
    if where == "git":
        box.done("git", "config", "synapse.guard.hub-down", "warn")
    else:
        box.write(".synapse.toml", "[guard\n")
    named = "hub-down" if where == "git" else ".synapse.toml"
    verdict, reason = decision(agent, RESET)
    assert verdict == "ask"
    assert "user's uncommitted edits in src/b.py" in reason
    assert named in agent.end_edit("none").text
    assert named not in agent.end_edit("none").text
    assert named in box.synapse("status").text


def test_when_git_fails_discards_are_denied_and_other_calls_flagged(box, agent, broken_git):
    assert decision(agent, "true")[0] == "allow"
    broken_git.write_text("echo 'fatal: input/output error' >&2; exit 128")
    verdict, reason = decision(agent, RESET)
    assert verdict == "deny"
    assert "input/output error" in reason
    verdict, note = decision(agent, "git switch -q elsewhere")
    assert verdict == "allow"
    assert "not checked" in note
    broken_git.write_text("")
    assert "1 call of an agent was not checked" in box.synapse("status").text


@pytest.mark.real_deadlines
def test_a_slow_git_times_out_before_the_agents_hook_does(agent, broken_git):
    assert decision(agent, "true")[0] == "allow"
    broken_git.write_text("exec sleep 20")
    began = time.monotonic()
    assert decision(agent, RESET)[0] == "deny"
    assert time.monotonic() - began < 10
    broken_git.write_text("")


def test_a_damaged_index_denies_a_discard(agent, repo):
    assert decision(agent, "true")[0] == "allow"
    (repo / ".git/index").write_bytes(b"damaged")
    verdict, reason = decision(agent, RESET)
    assert verdict == "deny"
    assert "could not be checked" in reason


def test_large_and_deep_commands_are_checked_or_denied(agent):
    checked = {
        "here-document": "cat >fixture.txt <<'END'\n" + "some text here\n" * 350_000 + f"END\n{RESET}",
        "chain": "true && " * 3000 + RESET,
        "shells": "eval " * 8 + RESET,
        "half a character": f"echo \ud83d; {RESET}",
    }
    for name, command in checked.items():
        assert "user's uncommitted edits in src/b.py" in decision(agent, command)[1], name
    for command in ("( " * 2000 + RESET + " )" * 2000, "eval " * (constants.MAX_SHELL_DEPTH + 1) + RESET):
        verdict, reason = decision(agent, command)
        assert verdict == "deny"
        assert "Simplify it" in reason


def test_the_fallback_recognizes_discards_from_the_command_text(box, repo, tmp_path):
    def denied(command, directory=repo, cut=None):
        payload = json.dumps({"cwd": str(directory), "tool_name": "Bash", "tool_input": {"command": command}})
        return '"deny"' in unchecked.answer(["claude", "PreToolUse"], payload.encode()[:cut], str(directory), "why")

    discarding = [RESET, "git -C . checkout -- .", "git stash", "git clean -fd", "rm -r src", 'rm "$x"', "git $verb"]
    discarding += ["echo >src/a.py", "cp src/a.py src/b.py", "git worktree remove ../w", "git merge --abort"]
    harmless = ["ls", "git status", "git commit -m 'reset --hard'", "echo >>src/a.py", "echo >new", "git stash list"]
    harmless += ["git reset src/a.py", "git checkout -b new", "make", f"rm -r {tmp_path}/home", "synapse-git doctor"]
    assert [command for command in discarding if not denied(command)] == []
    assert [command for command in harmless if denied(command)] == []
    assert denied("echo the rest is missing", cut=-10)
    assert not denied(RESET, box.init("unguarded"))

"""The transport between a hook and the hub, and the answer that an agent gets when it fails."""

import ast
import json
import os
import re
import shutil
import signal
import threading
import time
from pathlib import Path

import pytest

from synapse_git.agents import agent_names, programs
from synapse_git.base import files, hub_process
from synapse_git.base.constants import MAX_HOOK_PAYLOAD_BYTES
from synapse_git.client import hook_protocol, hub_client
from synapse_hooks.agents import configuration
from synapse_hub.guard.transport.hook_pipes import HookPipes
from tests.faults.scale import times
from tests.support.hooking import allowed, claim, log, script
from tests.support.waiting import until

AGENTS_TIMEOUT_S = 10


def _payload(box, command):
    call = {"session_id": "s", "cwd": str(box.cwd), "tool_name": "Bash", "tool_input": {"command": command}}
    return json.dumps(call).encode()


def _pre_tool_use(box, command, **env):
    """Run Claude Code's PreToolUse hook for ``command``, and return its ``hookSpecificOutput``."""
    configuration.install_launcher(box.env)
    hook, payload = configuration.launcher(box.env), _payload(box, command)
    began = time.monotonic()
    ended = box.run(hook, "claude", "PreToolUse", stdin=payload, env=env)
    assert ended.code == 0 and time.monotonic() - began < AGENTS_TIMEOUT_S
    return ended.json().get("hookSpecificOutput", {})


def _assert_fails_closed(box, why):
    denied = _pre_tool_use(box, "git reset --hard")
    assert denied["permissionDecision"] == "deny" and why in denied["permissionDecisionReason"]
    passed = _pre_tool_use(box, "ls")
    assert "permissionDecision" not in passed and "not checked" in passed["additionalContext"]


def test_unneeded_environment_variables_are_not_written_to_disk(box, tmp_path):
    box.env["XDG_STATE_HOME"] = str(tmp_path)
    requests = []
    pipes = HookPipes(str(tmp_path / "synapse-git/pipes"), lambda raw: requests.append(raw) or "{}")
    pipes.open()
    _pre_tool_use(
        box, "ls", API_KEY="hunter2", GIT_ASKPASS="hunter2", OPENCODE_API_KEY="hunter2", SYNAPSE_AGENT="it's\nme"
    )
    pipes.close()
    (request,) = requests
    assert b"hunter2" not in request and b"\0SYNAPSE_AGENT=it's\nme\0" in request


def test_a_hung_check_frees_its_slot_and_never_answers_another_hook(box, tmp_path):
    box.env["XDG_STATE_HOME"] = str(tmp_path)
    folder, is_asked, may_answer = tmp_path / "synapse-git/pipes", threading.Event(), threading.Event()

    def answer(raw):
        if raw == b"hangs":
            is_asked.set()
            may_answer.wait()
            return '{"hookSpecificOutput": "stale"}'
        may_answer.set()
        until(lambda: len(pipes._busy) == 1)
        return '{"hookSpecificOutput": "own"}'

    pipes = HookPipes(str(folder), answer)
    pipes.open()
    question = folder / "10/question"
    question.write_bytes(b"hangs")
    reader = os.open(folder / "10/answer", os.O_RDONLY | os.O_NONBLOCK)
    (folder / "ring").write_text("10\n")
    until(is_asked.is_set)
    os.close(reader)
    pipes.free()
    assert question.exists()
    os.utime(question, (0, 0))
    pipes.free()
    assert not question.exists()
    assert _pre_tool_use(box, "ls") == "own"
    pipes.close()


def test_every_variable_that_identifies_an_agent_is_sent():
    nodes = ast.walk(ast.parse(Path(agent_names.__file__).read_text()))
    texts = {node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)}
    variables = {text for text in texts if re.fullmatch("[A-Z][A-Z_]{4,}", text)} - {"INVALID_REQUEST"}
    for program in programs.PROGRAMS.values():
        variables.update(program.session_variables, program.marker_variables)
    assert "CLAUDE_CODE_SESSION_ID" in variables
    assert variables <= set(hook_protocol.VARIABLES)


@pytest.mark.real_deadlines
@pytest.mark.serial
def test_a_large_call_is_checked_while_the_hub_starts(own_hub):
    claim(own_hub, "bob", "src/b.py")
    own_hub.stop_hub()
    told = _pre_tool_use(own_hub, "cat >src/b.py <<'END'\n" + "some text here\n" * times(80_000, 350_000) + "END")
    assert "src/b.py is held by bob" in told["permissionDecisionReason"]


@pytest.mark.parametrize("hub_runs", [True, False])
@pytest.mark.real_deadlines
@pytest.mark.serial
def test_an_oversized_call_is_denied_and_the_limit_is_named(own_hub, hub_runs):
    if not hub_runs:
        own_hub.stop_hub()
    told = _pre_tool_use(own_hub, "echo " + "x" * (MAX_HOOK_PAYLOAD_BYTES + 200_000) + "; git reset --hard")
    assert told["permissionDecision"] == "deny" and "64 MiB" in told["permissionDecisionReason"]
    assert bool(own_hub.hub_pid()) == hub_runs


@pytest.mark.real_deadlines
@pytest.mark.serial
def test_without_a_working_hub_only_harmless_calls_are_allowed(own_hub):
    """First the hub hangs, then it cannot start, and then a new hub with an empty journal replaces it."""
    pid = own_hub.hub_pid()
    os.kill(pid, signal.SIGSTOP)
    try:
        _assert_fails_closed(own_hub, "timed out")
    finally:
        assert hub_process.end(pid, signal.SIGKILL)
    (own_hub.state / "journal.db").write_bytes(b"broken")
    for file in own_hub.state.glob("journal.db-*"):
        file.unlink()
    _assert_fails_closed(own_hub, "the hub exited at startup")
    for file in own_hub.state.glob("journal.*"):
        file.unlink()
    own_hub.done("synapse-git", "hub", "start", cwd=own_hub.home)
    _assert_fails_closed(own_hub, "not the one that granted")


@pytest.mark.parametrize(("command", "expected"), [("git clean -fd", '"deny"'), ("ls", "not checked")])
def test_an_unknown_protocol_version_is_answered_in_the_agents_format(box, repo, command, expected):
    request = f"synapse 9\0agent-hook\x001\0{repo}\x002\0claude\0PreToolUse\0new\0".encode() + _payload(box, command)
    deadline = time.monotonic() + 10
    with hub_client.connect(box.env, deadline=deadline, start_deadline=deadline) as line:
        assert expected in line.ask("POST", "/v2/hooks", (), request).body.decode()


def test_a_retried_hook_request_reuses_the_first_check(own_hub):
    """The hub's Git takes longer than the hook script waits at the pipes, and yet runs only once."""
    claim(own_hub, "bob", "src/b.py")
    own_hub.stop_hub()
    slow = f'case "$*" in *--cached*) echo diff >>$HOME/log; sleep 1.5 ;; esac\nexec {shutil.which("git")} "$@"'
    script(own_hub.home / "bin/git", slow)
    own_hub.done("synapse-git", "hub", "start", env={"PATH": f"{own_hub.home}/bin:{own_hub.env['PATH']}"})
    own_hub.write("src/a.py")
    own_hub.done("git", "add", "src/a.py")
    allowed(own_hub.run(own_hub.cwd / ".git/hooks/prepare-commit-msg", agent="ana"))
    assert log(own_hub) == ["diff"]


def test_the_periodic_task_continues_after_an_exception(own_hub):
    """The task cannot write the PID file for a while, and writes it once the obstacle is gone."""
    pid_file = own_hub.state / "pipes/pid"
    obstacle = own_hub.state / f"pipes/pid{files.DRAFT}"
    obstacle.mkdir()
    pid_file.unlink()
    until(lambda: "Traceback" in (own_hub.state / "hub.log").read_text())
    obstacle.rmdir()
    until(pid_file.exists)

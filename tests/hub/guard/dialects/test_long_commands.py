"""Tests long commands: a coding agent stops them at a timeout, or ends the call while they keep running."""

import json
import shlex

import pytest

from synapse_git.agents import agent_names
from synapse_git.agents.actor import OVER
from synapse_hub.guard.dialects import DIALECTS
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until

STILL_RUNNING = (
    "<command with shellId: 0 is still running after 30 seconds. The command is still running but hasn't produced "
    "output yet. You will be automatically notified when it completes; if you need the command to complete end your "
    "response with no tool calls to wait for the notification, or use stop_bash to stop it.>"
)
COMPLETED = "<shellId: 0 completed with exit code 0>"


@pytest.mark.parametrize(
    ("program", "tool", "given", "timeout_s"),
    [
        ("claude", "Bash", {}, 120),
        ("claude", "Bash", {"timeout": 30_000}, 30),
        ("claude", "Bash", {"run_in_background": True}, 0),
        ("claude", "Bash", {"run_in_background": True, "timeout": 30_000}, 30),
        *(("claude", "Bash", {"timeout": bad}, 120) for bad in ("soon", -1, float("nan"), 10**400, [])),
        ("qwen", "run_shell_command", {}, 120),
        ("opencode", "bash", {}, 120),
        ("opencode", "shell", {"timeout": 0}, 0),
        ("pi", "bash", {}, 0),
        ("pi", "bash", {"timeout": 30}, 30),
        ("codex", "Bash", {}, 0),
        ("copilot", "bash", {"initial_wait": 30}, 0),
        ("grok", "run_terminal_command", {"timeout": 30_000}, 0),  # it moves a long command to the background
    ],
)
def test_a_commands_timeout_is_read_from_the_payload(program, tool, given, timeout_s):
    payload = {"session_id": "s", "cwd": "/r", "tool_name": tool, "tool_input": {"command": "make", **given}}
    event = DIALECTS[program].read(payload, "PreToolUse")
    assert (event.command, event.timeout_s) == ("make", timeout_s)


@pytest.mark.parametrize(
    ("result", "goes_on"),
    [
        (STILL_RUNNING, True),
        (f"some output\n{STILL_RUNNING}", True),
        ("<command started in background with shellId: 1>", True),
        ("<command started in detached background with shellId: 2>", True),
        (COMPLETED, False),
        (f"{STILL_RUNNING}\n{COMPLETED}", False),  # the command has printed a log of Copilot's
        (None, False),
    ],
)
def test_copilots_result_shows_whether_the_command_is_still_running(result, goes_on):
    call = {"sessionId": "s", "cwd": "/r", "toolName": "bash", "toolArgs": {"command": "make"}}
    event = DIALECTS["copilot"].read(call | {"toolResult": {"textResultForLlm": result}}, "postToolUse")
    assert event.background is goes_on


def test_copilots_completion_notice_is_not_a_user_request():
    def is_request(prompt):
        return DIALECTS["copilot"].read({"sessionId": "s", "prompt": prompt}, "userPromptSubmitted").is_request

    assert is_request("run the tests")
    assert not is_request('<system_notification>\nShell command "tests" (shellId: 0) has completed successfully.')


class LateCommit:
    """A Copilot session whose call has returned while its command keeps running.

    The command waits for `finish`, and then writes a file and commits it.
    """

    def __init__(self, box):
        box.cwd = box.init("repo")
        box.done("synapse-git", "install")
        box.done("synapse-git", "agents", "install", "copilot", "--user")
        self.agent = agent = SimulatedAgent.started(box, box.cwd, program="copilot", route=OwnProcess)
        started, self._release, self._status = (box.home / name for name in ("started", "release", "status"))
        hold = box.write("hold", f"touch {started}; until [ -e {self._release} ]; do sleep 0.05; done\n", cwd=box.home)
        line = f"sh {hold}; echo late >late.txt; synapse-git commit -m late"
        call = agent.begin_command(line)
        agent.route.start_job(
            ["bash", "-c", f"eval {shlex.quote(line)}; echo $? >{self._status}"], {"COPILOT_CLI": "1"}
        )
        until(started.exists)
        returned = call.payload | {"toolResult": {"resultType": "success", "textResultForLlm": STILL_RUNNING}}
        agent.fire("postToolUse", json.dumps(returned).encode(), "bash")  # `end` would send Claude Code's form

    def finish(self):
        """Let the command run to its end, and return its exit status."""
        self._release.touch()
        return int(until(lambda: self._status.exists() and self._status.read_text()))


def open_sessions(box):
    return [session.name for session in agent_names.sessions(box.env) if session.pid != OVER]


def test_copilot_commits_what_its_command_wrote_after_the_call_returned(box):
    assert LateCommit(box).finish() == 0
    assert box.done("git", "show", "--format=%s", "--name-only").split() == ["late", "late.txt"]


def test_headless_copilot_keeps_its_session_while_it_waits_for_a_command(box):
    command = LateCommit(box)
    command.agent.end_session(reason="complete")
    assert command.finish() == 0
    assert box.done("git", "show", "--format=%s", "--name-only").split() == ["late", "late.txt"]

    command.agent.route.stop_jobs()
    command.agent.end_session(reason="complete")
    assert open_sessions(box) == []


def test_user_exit_ends_copilots_session_despite_a_running_command(box):
    LateCommit(box).agent.end_session(reason="user_exit")
    assert open_sessions(box) == []

"""A hub whose memory has grown restarts itself, but only while it is idle."""

import os
import pty
import subprocess
import sys
import time
from contextlib import contextmanager

import pytest

from synapse_git.agents import pending_calls
from synapse_hub.api.idle_restart import IDLE_S, RestartPolicy
from tests.hub.guard.agent_hooks.codex_chat import Chat
from tests.hub.watch.watching import is_live, owners
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import until

# A real hub that always counts as too large, and counts as idle after seconds instead of minutes. After its restart it
# is an ordinary hub.
IMPATIENT_HUB = """
from synapse_hub import __main__
from synapse_hub.api import idle_restart
from synapse_hub.watch import sleep
idle_restart.MAX_GROWTH, idle_restart.IDLE_S, sleep.AWAKE_S = 0, 3, 0.1
__main__.main(["run"])
"""
# Longer than that hub takes to restart once it is idle.
LONG_ENOUGH_S = 8


def test_only_a_large_hub_that_has_been_idle_throughout_restarts():
    is_idle = True
    growth = RestartPolicy(lambda: is_idle, 80, 0, is_restarted=False)
    assert not growth.calls_for_restart(100, 10 * IDLE_S)
    is_idle = False
    assert not growth.calls_for_restart(200, 20 * IDLE_S)
    is_idle = True
    assert not growth.calls_for_restart(200, 20.9 * IDLE_S)
    assert growth.calls_for_restart(200, 21.1 * IDLE_S)


def test_a_hub_that_needs_the_memory_does_not_restart_repeatedly():
    growth = RestartPolicy(lambda: True, 80, 0, is_restarted=True)
    assert not growth.calls_for_restart(200, IDLE_S / 2)
    assert not growth.calls_for_restart(200, 10 * IDLE_S)
    assert growth.calls_for_restart(400, 12 * IDLE_S)


@contextmanager
def a_turn(box, agent):
    yield
    agent.event("Stop")


@contextmanager
def a_question(box, agent):
    box.write("src/b.py", "by hand\n")
    assert agent.begin_command("git reset --hard").decision == "ask"
    agent.event("Stop")
    yield
    (question,) = pending_calls.stored(box.env)
    pending_calls.remove(box.env, question)


@contextmanager
def a_question_shown_long_ago(box, agent):
    """Leave a question whose stored copy has expired. The word `allow` can still answer it."""
    box.write("src/a.py", "by hand\n")
    box.done("synapse-git", "agents", "install", "codex")
    ours, theirs = pty.openpty()
    chat = Chat(box, os.ttyname(theirs))
    try:
        chat.prompt("Throw my edit away")
        assert chat.run("git checkout src/a.py")
        assert "type just: allow" in chat.stop()
        pending_calls.end_session(box.env, chat.agent.name)
        agent.event("Stop")
        yield
    finally:
        chat.agent.exit()
        os.close(ours)
        os.close(theirs)


@contextmanager
def a_wait(box, agent):
    box.done("synapse-git", "claim", "docs", "--agent", "ana")
    with subprocess.Popen(
        ["synapse-git", "claim", "docs", "--wait", "5m", "--agent", "bo"], env=box.env, cwd=box.cwd
    ) as waiting:
        try:
            until(lambda: "bo" in box.synapse("status").text.split())
            agent.event("Stop")
            yield
        finally:
            waiting.terminate()


@pytest.mark.parametrize("use", [a_turn, a_question, a_question_shown_long_ago, a_wait])
def test_the_restart_waits_for_open_turns_questions_and_waits(box, repo, use):
    """After the restart, the hub still knows who wrote the uncommitted changes."""
    agent = SimulatedAgent.started(box)
    agent.event("UserPromptSubmit", prompt="Take notes")
    box.stop_hub()
    log = box.home / "impatient.log"
    with log.open("w") as errors:
        hub = subprocess.Popen([sys.executable, "-c", IMPATIENT_HUB], env=box.env, stderr=errors)
    try:
        until(box.hub_pid)
        agent.write("notes")
        with use(box, agent):
            time.sleep(LONG_ENOUGH_S)
            assert "restarting" not in log.read_text()
        until(lambda: log.read_text().count(" serves ") == 2, timeout_s=60)
        assert "restarting to give memory back" in log.read_text()
        until(lambda: box.hub_pid() == hub.pid)
        until(lambda: is_live(box))
        assert list(owners(box)["notes"]) == [agent.name]
    finally:
        hub.terminate()
        hub.wait()

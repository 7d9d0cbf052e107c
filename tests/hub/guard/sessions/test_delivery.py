"""An agent receives each notice exactly once, even if the hub crashes or a hook is killed."""

import json
import os
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest

from synapse_git.agents.comments import Comment, Unread
from synapse_git.base import files, processes
from synapse_hooks.agents import configuration
from synapse_hub.guard.transport.receipts import Receipt
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.hooking import wait_long_at_the_pipe
from tests.support.waiting import until

NEWS = ("has undone", "Others work in this checkout", "a short message", "a long message", "a comment")


@pytest.fixture
def agent(box, repo):
    """An agent that has one undelivered notice or message for each text in `NEWS`."""
    agent = SimulatedAgent.started(box)
    agent.append("src/a.py")
    box.done("synapse-git", "undo", agent.name)
    SimulatedAgent.started(box, env={"SYNAPSE_AGENT": "ben"}).write("other.py")
    for text in ("a short message", f"a long message {'x' * 2000}"):
        box.done("synapse-git", "send", "--to", agent.name, text, agent="ana")
    unread = Unread(box.env, agent.name)
    with unread.locked():
        unread.write([Comment(str(repo), "src/a.py", 1, "", "a comment")])
    return agent


def has_all_once(text):
    return all(text.count(news) == 1 for news in NEWS)


def crash(box):
    pid = box.hub_pid()
    os.kill(pid, signal.SIGKILL)
    until(lambda: not processes.is_running(pid, ""))
    box.done("synapse-git", "hub", "start")


def start_hook(box, agent, *, patient=False):
    configuration.install_launcher(box.env)
    if patient:
        wait_long_at_the_pipe(Path(configuration.launcher(box.env)))
    payload = box.home / "payload"
    payload.write_text(json.dumps(agent.recorded("shell", command="true")))
    with payload.open() as given:
        command = [configuration.launcher(box.env), "claude", "PostToolUse"]
        return subprocess.Popen(command, stdin=given, stdout=subprocess.PIPE, cwd=box.cwd, env=box.env, text=True)


def waits_for_the_hub(hook):
    try:
        return any(child.name() == "sleep" for child in psutil.Process(hook.pid).children())
    except psutil.NoSuchProcess:
        return False


def test_an_undo_reversed_while_no_hub_runs_is_reported(box, agent):
    assert "has undone" in agent.run("true").told
    box.stop_hub()
    box.done("synapse-git", "recover", "src/a.py")
    box.done("synapse-git", "hub", "start")
    assert "The undo was reversed" in agent.run("true").told
    assert agent.run("true").told == ""


def test_notices_are_neither_lost_nor_repeated_after_a_crash(box, agent):
    crash(box)
    assert has_all_once(agent.run("true").told)
    assert agent.run("true").told == ""
    crash(box)
    assert agent.run("true").told == ""
    box.done("synapse-git", "recover", "src/a.py")
    assert "The undo was reversed" in agent.run("true").told


def test_a_stored_notice_is_dropped_if_it_is_no_longer_true(box, agent):
    crash(box)
    box.done("synapse-git", "recover", "src/a.py")
    assert "undo" not in agent.run("true").told


def test_notices_sent_to_a_killed_hook_are_delivered_again(box, agent):
    hub = box.hub_pid()
    os.kill(hub, signal.SIGSTOP)
    try:
        with start_hook(box, agent, patient=True) as hook:
            until(lambda: waits_for_the_hub(hook))
            # In some shells, a child of the hook keeps the pipe open like this.
            slots = [question.parent for question in Path(box.state).glob("pipes/*/question")]
            reader = os.open(slots[0] / "answer", os.O_RDONLY | os.O_NONBLOCK)
            (timer,) = psutil.Process(hook.pid).children()
            hook.kill()
    finally:
        os.kill(hub, signal.SIGCONT)
    until(lambda: not (slots[0] / "question").exists())
    with open(reader, "rb", buffering=0) as pipe:
        assert b"has undone" in pipe.read()
    timer.kill()
    assert has_all_once(agent.run("true").told)


def test_an_answer_too_late_for_the_pipe_arrives_once_on_the_socket(box, agent):
    # The hub waits longer for this lock than the hook waits at the pipe.
    with Unread(box.env, agent.name).locked(), start_hook(box, agent) as hook:
        first = hook.communicate()[0]
    assert "has undone" in first
    assert has_all_once(first + agent.run("true").told)


def test_a_hook_that_exits_with_the_sockets_answer_is_not_taken_for_killed():
    """On a busy machine, the pipe's thread looks for the hook only after the socket has answered it."""
    receipt, recorded = Receipt(), []
    receipt.on_delivery(lambda: recorded.append("told"))
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as hook:
        receipt.watch(hook.pid, os.getpid())
        receipt.check_hook(is_last_attempt=True)
    receipt.check_hook()
    receipt.close(delivered=True)
    assert recorded == ["told"]


def test_notices_sent_with_an_interrupted_call_are_delivered_again(agent):
    agent.end(agent.begin_command("true"), failed=True, is_interrupt=True)
    assert has_all_once(agent.event("UserPromptSubmit", prompt="go on").told)


def test_parallel_hooks_do_not_deliver_a_notice_twice(agent):
    with ThreadPoolExecutor() as pool:
        answers = pool.map(lambda _: agent.event("UserPromptSubmit").told, range(3))
    assert has_all_once("".join(answers))


def test_calls_without_notices_do_not_rewrite_the_notice_file(box, repo):
    agent = SimulatedAgent.started(box)
    agent.run("true")
    (file,) = Path(box.state).glob("notices/*")
    before = files.stamp(file)
    agent.append("src/a.py")
    agent.run("echo more >>src/a.py")
    agent.run("true")
    assert files.stamp(file) == before


def test_a_second_change_to_a_claimed_file_is_reported_after_a_loss(box, repo):
    """The change that caused the loss is reported only as a loss. The user's later change gets its own notice."""
    holder, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    holder.run("synapse-git claim src/a.py")
    holder.append("src/a.py")
    other.run_script("git show HEAD:src/a.py >src/a.py")
    crash(box)
    told = holder.run("true").told
    assert "has taken away" in told
    assert "which you hold" not in told
    box.write("src/a.py", "by the user\n")
    until(lambda: "has changed; the writer is unknown" in holder.event("UserPromptSubmit").told)


def test_the_commands_in_a_loss_notice_work_and_overwrite_nothing(box, repo):
    owner, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    owner.write("it's.txt", "a long list\nof my own plans\n")
    owner.write("gone.txt", "some notes of mine\n")
    other.run_script("""rm gone.txt "it's.txt" """)
    box.write("it's.txt", "\0no text any more")
    plain, beside = sorted(re.findall(r"synapse-git recover .*", owner.run("true").told), key=len)
    assert "--force" not in plain + beside
    assert "--beside" not in plain
    assert owner.shell(beside.removesuffix(" --beside")).code
    owner.run(plain)
    owner.run(beside)
    assert (repo / "it's.txt.recovered-1").read_text() == "a long list\nof my own plans\n"
    assert (repo / "it's.txt").read_text() == "\0no text any more"
    assert (repo / "gone.txt").exists()

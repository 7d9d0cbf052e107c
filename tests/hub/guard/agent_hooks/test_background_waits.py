"""After a refusal, Claude Code waits in the background and continues when the holder is done."""

import re
import signal
import subprocess

import pytest

from synapse_git.client.hook_protocol import ATTENDED
from tests.cli.waiting_claims import until_queued
from tests.hub.guard.agent_hooks.attended_agent import FILE, attended
from tests.hub.team.hosts import pair
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.waiting import until


class Wait:
    """Start the wait command that a refusal advises in the background, and end the agent's turn."""

    def __init__(self, agent, refusal):
        self._agent = agent
        self.command = re.search(r"run_in_background.*:  (.*)", refusal)[1]
        self._log = agent.box.write("wait.log", "", cwd=agent.box.home)
        line = f"{self.command} >{self._log} 2>&1; echo exit $? >>{self._log}"
        with agent.calling("Bash", command=line, run_in_background=True):
            agent.route.start_job(["bash", "-c", line], agent.shell_env)
        agent.event("Stop")
        until(lambda: agent.box.synapse("status", "--json").json()["waits"])

    def output(self, *, wakes=True):
        """Wait for the command to end and return its output. That wakes the agent without a new turn."""
        until(lambda: "exit " in self._log.read_text())
        if wakes:
            self._agent.event("UserPromptSubmit", prompt="<task-notification>completed</task-notification>")
        return self._log.read_text()


@pytest.fixture
def agents(box, repo):
    box.done("synapse-git", "agents", "install", "claude")
    return attended(box), attended(box)


def test_a_woken_waiter_gets_the_file_and_its_edit_is_undoable(box, repo, agents):
    """The idle holder releases the file. Undo keeps a file that the user saved during the wait."""
    holder, waiter = agents
    before = (repo / FILE).read_text()
    holder.run("synapse-git claim src -t basket")
    holder.event("Stop")
    refusal = waiter.write(FILE, check=False).refusal
    assert "tell the user" not in refusal
    wait = Wait(waiter, refusal)
    assert "next prompt" in box.synapse("send", "--to", holder.name, "done?").err
    box.write("notes.txt", "saved during the wait\n")

    holder.play_turn("give it up", ["synapse-git release basket"])

    assert re.search(rf"Your wait for {FILE} is over.*finish your task.\nexit 0", wait.output())
    assert box.synapse("claim", FILE, agent="ana").code == 1
    waiter.write(FILE, "woken = True\n")
    waiter.event("Stop")
    assert "notes.txt" in box.done("synapse-git", "diff", "you")
    box.done("synapse-git", "undo")
    assert (repo / FILE).read_text() == before
    assert (repo / "notes.txt").exists()


def test_undo_after_a_wait_in_an_undone_turn_keeps_older_turns(box, repo, agents):
    """The user undoes the turn during the wait. The next undo removes only the edit made after it."""
    _, waiter = agents
    waiter.write("older.txt")
    waiter.event("Stop")
    box.done("synapse-git", "claim", FILE, agent="ana")
    waiter.event("UserPromptSubmit", prompt="and the second part")
    waiter.write("early.txt")
    wait = Wait(waiter, waiter.write(FILE, check=False).refusal)
    box.done("synapse-git", "undo")
    box.done("synapse-git", "release", agent="ana")
    assert "Unless the user has undone" in wait.output()
    waiter.write(FILE, "woken = True\n")
    waiter.event("Stop")

    box.done("synapse-git", "undo")

    assert box.done("git", "status", "--porcelain").split() == ["??", "older.txt"]


def test_a_wait_for_lines_ends_with_their_writers_turn(agents):
    holder, waiter = agents
    holder.write(FILE, "def size():\n    return 5\n")
    waiter.write("src/user.py", "from a import size\n\nsize()\n")
    wait = Wait(waiter, waiter.edit(FILE, "5", "6", check=False).refusal)
    assert wait.command in waiter.run("synapse-git commit -m mine", check=False).result.err
    assert "background" not in waiter.run("git add -A && git commit -m all", check=False).refusal

    holder.event("Stop")

    assert "You may now build on its lines" in wait.output()
    waiter.edit(FILE, "5", "6")


def test_a_release_without_a_commit_ends_the_wait_too(agents):
    holder, waiter = agents
    holder.append(FILE, "last = 1")
    holder.run("synapse-git claim src -t basket")
    wait = Wait(waiter, waiter.edit(FILE, "a = 1", "a = 2", check=False).refusal)

    holder.play_turn("give it up", ["synapse-git release basket"])

    assert "finish your task" in wait.output()
    waiter.edit(FILE, "a = 1", "a = 2")


@pytest.mark.parametrize("option", ["", "--shared"])
def test_a_wait_ends_with_the_holders_session_and_explains_release(agents, option):
    holder, waiter = agents
    holder.run(f"synapse-git claim src -t basket {option}")
    wait = Wait(waiter, waiter.write(FILE, check=False).refusal)

    holder.exit()

    waiter.run(re.search(r"has ended.*(synapse-git release .*)", wait.output())[1])
    waiter.write(FILE)


@pytest.mark.parametrize("options", [[], ["--shared"]])
def test_a_takeover_ends_the_wait_of_the_predecessor(box, agents, options):
    successor, waiter = agents
    box.done("synapse-git", "claim", "src", *options, agent="ana")
    waiter.write("early.txt")
    wait = Wait(waiter, waiter.write(FILE, check=False).refusal)

    successor.run(f"synapse-git adopt {waiter.name} --take-over", yes=True)

    said = wait.output()
    assert f"{successor.name} has taken over your task" in said and "finish your task" not in said


def test_a_cleared_holder_counts_as_idle(box, agents):
    holder, waiter = agents
    holder.run("synapse-git claim src -t basket")
    Wait(waiter, waiter.write(FILE, check=False).refusal)

    holder.end_session(reason="clear")
    holder.start_session("cleared", source="clear")

    assert f"waits for {FILE}, but {holder.name} is idle" in box.done("synapse-git", "status")


def test_the_second_waiter_of_a_cycle_is_advised_to_release(agents):
    first, second = agents
    first.run("synapse-git claim notes.txt -t notes")
    second.run("synapse-git claim src -t basket")
    command = re.search(r"synapse-git claim .*", second.write("notes.txt", check=False).refusal)[0]
    wait = Wait(first, first.write(FILE, check=False).refusal)
    later_refusal = second.write("notes.txt", check=False).refusal
    assert "The holder is waiting for you" in later_refusal and "--wait" not in later_refusal

    said = second.run(command, check=False).result.text

    assert "WAIT_CYCLE" in said and "Commit your work and release" in said and "retry" not in said
    second.run("synapse-git release basket")
    assert "exit 0" in wait.output()


def test_a_wait_that_times_out_or_is_interrupted_reserves_nothing(box, agents):
    _, waiter = agents
    box.done("synapse-git", "claim", "src", agent="ana")
    command = [PROGRAMS / "synapse-git", "claim", "--for-edit", "--agent", waiter.name, FILE, "--wait"]
    timed_out = box.run(*command, "1")
    assert timed_out.code == 1 and "finish your task" in timed_out.err.splitlines()[-1]
    with subprocess.Popen([*command, "60"], cwd=box.cwd, env=box.env) as process:
        until_queued(box)
        process.send_signal(signal.SIGINT)
        assert process.wait(30) == 130
    box.done("synapse-git", "release", agent="ana")
    box.done("synapse-git", "claim", "src", agent="ben")


def test_only_agents_that_can_be_woken_are_advised_to_wait_in_the_background(box, agents):
    holder, waiter = agents
    holder.run("synapse-git claim src -t basket")
    assert "background" in waiter.run(f"echo more >>{FILE}", check=False).refusal
    batch = SimulatedAgent.started(box, env={ATTENDED: "0"})
    nested = SimulatedAgent.started(box, program="codex", env={ATTENDED: "1"})
    path = box.cwd / FILE
    for refused in (batch.begin_edit(path), nested.begin_edit(path), waiter.begin_edit(path, agent_id="helper")):
        assert "--wait 100s" in refused.refusal and "background" not in refused.refusal
    holder.exit()
    assert "background" not in waiter.write(FILE, check=False).refusal


def test_a_running_session_is_notified_once_of_a_new_claim(agents):
    holder, other = agents
    holder.run("synapse-git claim src -t basket")
    assert f"{holder.name}: src" in other.heard_by_next_call()
    assert not other.heard_by_next_call()


def test_the_advised_wait_keeps_the_refused_claims_options(box, agents):
    _, waiter = agents
    box.done("synapse-git", "claim", "src", agent="ana")
    refused = waiter.run("cd src && synapse-git claim 'new file.py' -t mine --ttl 5m --note 'my part'", check=False)
    wait = Wait(waiter, refused.result.err)
    box.done("synapse-git", "release", agent="ana")
    assert "exit 0" in wait.output()
    (claim,) = box.synapse("status", "--json").json()["claims"]
    assert (claim["task_id"], claim["paths"], claim["note"]) == ("mine", ["src/new file.py"], "my part")


def test_a_wait_for_a_task_ends_with_its_holders_session_too(agents):
    holder, waiter = agents
    holder.run("synapse-git claim src -t basket")
    wait = Wait(waiter, waiter.run("synapse-git claim src -t mine", check=False).result.err)
    holder.exit()
    assert "has ended. To release its claim" in wait.output()


def test_a_background_wait_works_for_a_shared_claim(box, agents):
    _, waiter = agents
    box.done("synapse-git", "claim", "--shared", "src", agent="ana")
    wait = Wait(waiter, waiter.write(FILE, check=False).refusal)
    box.done("synapse-git", "release", agent="ana")
    assert "exit 0" in wait.output()
    waiter.write(FILE)


def test_a_wait_that_outlives_its_session_reserves_nothing(box, agents):
    _, waiter = agents
    box.done("synapse-git", "claim", "src", agent="ana")
    wait = Wait(waiter, waiter.write(FILE, check=False).refusal)
    waiter.end_session()
    box.done("synapse-git", "release", agent="ana")
    assert "has ended" in wait.output(wakes=False)
    box.done("synapse-git", "claim", "src", agent="ben")


def test_a_commit_waits_for_a_colleagues_claim(box, tmp_path):
    with pair(box, tmp_path, "--edits", "warn") as (owner, member):
        member.done("synapse-git", "agents", "install", "claude", "--user")
        waiter = attended(member)
        waiter.write(FILE)
        owner.done("synapse-git", "claim", "src", agent="ana")
        wait = Wait(waiter, waiter.run("git commit -qam mine", check=False).result.err)
        owner.done("synapse-git", "release", agent="ana")
        assert re.search(r"first run git fetch.*\nexit 0", wait.output())
        waiter.run("git commit -qam mine")
        owner.done("synapse-git", "claim", "src", "--wait", "30", agent="ana")


def test_a_waiting_agent_is_never_reported_as_idle(box, agents):
    waiter, other = agents
    box.done("synapse-git", "claim", FILE, agent="ana")
    waiter.write("size.py", "def size():\n    return 5\n")
    waiter.run("synapse-git claim notes.txt -t notes")
    Wait(waiter, waiter.write(FILE, check=False).refusal)
    other.write("user.py", "from size import size\n\nsize()\n")

    refusal = other.write("notes.txt", check=False).refusal
    assert f"{waiter.name} is waiting" in refusal and "--take-over" not in refusal
    for words in (f"send --to {waiter.name} hello", "check --wait 1s size.py", "commit -m mine", "status"):
        said = other.run(f"synapse-git {words}", check=False).text
        assert "is idle" not in said and "--take-over" not in said, said


def test_two_agents_do_not_wait_for_each_others_lines(agents):
    first, second = agents
    first.write("first.py", "size = 5\n")
    second.write("second.py", "size = 5\n")
    Wait(first, first.edit("second.py", "5", "6", check=False).refusal)

    said = second.run("synapse-git check --wait 100s first.py", check=False).result.text

    assert "The holder is waiting for you" in said and "retry" not in said


def test_status_offers_no_takeover_of_an_agent_between_two_prompts(agents):
    resting, reader = agents
    resting.write(FILE)
    resting.event("Stop")
    assert "--take-over" not in reader.run("synapse-git status").result.text
    resting.event("StopFailure", error="rate_limit")
    assert f"An error has stopped {resting.name}" in reader.run("synapse-git status").result.text

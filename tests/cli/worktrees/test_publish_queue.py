"""Tests for the publish queue, in which agents' tool calls that test and then publish run one at a time.

Whatever goes wrong with the queue may cost a call some time, but must not make it fail.
"""

import os
import shlex
import signal
import sys
from itertools import count

import pytest

from tests.faults.one_function import Codex
from tests.hooks.git.namespaces import needs_namespaces, sandbox
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.box import PROGRAMS
from tests.support.waiting import until

IN_WORKTREE = "git add -A && git commit -qm work && synapse-git land origin/main && TESTS && git push origin HEAD:main"
TEST_AND_COMMIT = "synapse-git alone -- TESTS && synapse-git commit --if-tested -m work"
IN_CHECKOUT = f"git fetch -q && synapse-git land origin/main; {TEST_AND_COMMIT} && git push"
_numbers = count()


class Call:
    """A Bash tool call that an agent has started, and whose progress the test controls.

    The word TESTS in ``line`` becomes a command that blocks until `let_pass` or `finish`. HOLD blocks in the same way,
    but does not count as a test run.
    """

    def __init__(self, agent, line, *, within=(), timeout_ms=None, **env):
        self.agent = agent
        self._folder = folder = agent.box.home / f"call-{next(_numbers)}"
        hold = f"while [ -d {folder} ] && [ ! -e {folder}/$1 ]; do sleep 0.05; done"
        script = agent.box.write("hold", f"echo >>{folder}/before-$1; {hold}\n", cwd=folder)
        line = line.replace("TESTS", f"sh {script} tested").replace("HOLD", f"sh {script} released")
        given = {"command": line} if timeout_ms is None else {"command": line, "timeout": timeout_ms}
        announced = agent.begin("Bash", given)
        assert announced.ok or announced.question, announced  # the person approves
        shell = f"echo $$ >{folder}/pid; exec >{folder}/log 2>&1; eval {shlex.quote(line)}; echo $? >{folder}/status"
        agent.route.start_job([*within, "bash", "-c", shell], agent.shell_env | env)

    def read(self, name="log"):
        file = self._folder / name
        return file.read_text() if file.exists() else ""

    def until_testing(self):
        until(lambda: self.read("before-tested") or self.read("status"))
        assert self.read("before-tested"), self.read()
        return self

    def until_behind(self, *calls):
        """Wait until this call reports that it is queued behind exactly ``calls``."""
        names = ", ".join(call.agent.name for call in calls)
        until(lambda: f"behind {names}." in self.read() or self.read("before-tested") or self.read("status"))
        assert f"behind {names}." in self.read() and not self.read("before-tested"), self.read()
        return self

    def let_pass(self, what="tested"):
        """Let the TESTS command end, or the HOLD command if ``what`` is "released"."""
        (self._folder / what).touch()

    def finish(self):
        """Let it run to its end, and return its exit status. No hook reports that end."""
        self.let_pass()
        self.let_pass("released")
        return int(until(lambda: self.read("status")))


@pytest.fixture
def project(box):
    box.env["TMPDIR"] = str(box.home)
    box.done("git", "clone", "-q", "--bare", box.init("start"), "origin.git")
    box.done("git", "clone", "-q", "origin.git", "clone")
    box.cwd /= "clone"
    box.done("git", "config", "pull.rebase", "true")
    box.done("synapse-git", "install")
    box.done("synapse-git", "agents", "install", "claude", "--user")
    yield box
    for folder in box.home.glob("call-*"):
        (folder / "tested").touch()
        (folder / "released").touch()


def writer(box, *, in_worktree=False):
    """Return a new agent that has written one new file."""
    name, root = f"work-{next(_numbers)}", box.cwd
    if in_worktree:
        root = box.cwd.parent / name
        box.done("git", "worktree", "add", "-q", "-b", name, root, "origin/main")
    agent = SimulatedAgent.started(box, root, route=OwnProcess, batches=False)
    agent.event("UserPromptSubmit", prompt="write a file, and push it to main")
    agent.write(f"{name}.txt")
    return agent


def patched_program(box, assignment):
    """Return the path of a `synapse-git` that first applies ``assignment`` to a constant of the queue's module."""
    lines = [
        f"#!{sys.executable}",
        "from synapse_git.__main__ import main",
        "from synapse_git.cli.common import publish_queue",
        f"publish_queue.{assignment}",
        "main()",
    ]
    program = box.write("patched/synapse-git", "\n".join(lines), cwd=box.home)
    program.chmod(0o755)
    return str(program)


def pushed(box):
    """Return how many of the agents' commits have reached the remote's main."""
    return box.done("git", "-C", "../origin.git", "log", "--format=%s", "main").split().count("work")


@pytest.mark.parametrize("line", [IN_WORKTREE, IN_CHECKOUT], ids=["worktrees", "checkout"])
def test_calls_run_one_at_a_time_in_order_of_arrival(project, line):
    agents = [writer(project, in_worktree=line == IN_WORKTREE) for _ in range(3)]
    first = Call(agents[0], line).until_testing()
    second = Call(agents[2], line).until_behind(first)
    assert "That agent is testing its work and about to publish it. Your call then goes on by itself." in second.read()
    third = Call(agents[1], line).until_behind(first, second)

    assert first.finish() == 0
    third.until_behind(second.until_testing())

    assert (second.finish(), third.finish(), pushed(project)) == (0, 0, 3)


def test_a_call_waits_only_if_it_updates_and_then_pushes_the_same_branch(project):
    first = Call(writer(project), IN_CHECKOUT).until_testing()
    agent = writer(project, in_worktree=True)
    update = "synapse-git land origin/main"
    for line in (
        f"{update} && true",
        f"{update} && git push -q origin HEAD",
        f"{update} && git push -n origin HEAD:main",
        f"git push -q origin HEAD:main && {update}",
        TEST_AND_COMMIT.replace("TESTS", "true"),
    ):
        assert "Waiting" not in agent.run(line).text, line

    for push in (
        f"git push -q origin {agent.cwd.name}:main 2>&1 | tail -5",
        "git push origin HEAD:refs/heads/main",
        "git -c push.default=upstream push",
    ):
        call = Call(agent, f"cd {agent.cwd}/src && {update} && {push}").until_behind(first)
        os.kill(int(call.read("pid")), signal.SIGKILL)


@pytest.mark.parametrize("base", ["origin", "origin/HEAD", "@{u}", "remotes/origin/main"])
def test_a_call_waits_however_it_spells_its_base(project, base):
    first = Call(writer(project, in_worktree=True), IN_WORKTREE).until_testing()
    line = IN_WORKTREE.replace("land origin/main", f"land --rebase {base}")
    second = Call(writer(project, in_worktree=True), line).until_behind(first)
    assert (first.finish(), second.finish(), pushed(project)) == (0, 0, 2)


def test_the_user_a_plain_commit_and_a_plain_test_run_never_wait(project):
    Call(writer(project), TEST_AND_COMMIT).until_testing()
    agent = writer(project)
    assert "Waiting" not in agent.run("synapse-git alone -- true && synapse-git commit -m plain").text
    project.write("mine.txt")
    line = "synapse-git alone -- true && synapse-git commit --if-tested -m mine"
    assert "Waiting" not in agent.shell(line).text
    assert "Waiting" not in project.run("sh", "-c", line).text


@pytest.mark.parametrize("end", ["killed", "session"])
def test_a_call_leaves_the_queue_when_killed_or_its_session_ends(project, end):
    first = Call(writer(project), TEST_AND_COMMIT).until_testing()
    second = Call(writer(project), IN_CHECKOUT).until_behind(first)
    if end == "killed":
        os.kill(int(first.read("pid")), signal.SIGKILL)
    else:
        # Here none of the call's processes exits, as with a shell that the agent keeps open between calls.
        first.agent.end_session()
    assert second.finish() == 0


def test_a_waiting_command_that_is_killed_loses_its_place(project):
    first = Call(writer(project), TEST_AND_COMMIT).until_testing()
    line = "synapse-git land origin/main & echo $! >../waiter; wait; HOLD; git push"
    second = Call(writer(project), line).until_behind(first)
    third = Call(writer(project), TEST_AND_COMMIT).until_behind(first, second)
    os.kill(int((project.cwd / "../waiter").read_text()), signal.SIGKILL)
    third.until_behind(first)


@pytest.mark.parametrize("line", [IN_WORKTREE, IN_CHECKOUT], ids=["worktrees", "checkout"])
def test_a_call_leaves_the_queue_as_soon_as_it_has_pushed(project, line):
    in_worktree = line == IN_WORKTREE
    first = Call(writer(project, in_worktree=in_worktree), f"{line} && HOLD").until_testing()
    second = Call(writer(project, in_worktree=in_worktree), line).until_behind(first)
    first.let_pass()
    assert (second.finish(), pushed(project), first.read("status")) == (0, 2, "")


def test_a_commit_that_needs_a_later_calls_work_lets_it_go_first(project):
    earlier, later = writer(project), writer(project)
    earlier.write("tax.py", "def rate():\n    return 7\n")
    later.write("bill.py", "from tax import rate\n\nTOTAL = rate()\n")
    first = Call(later, IN_CHECKOUT, SYNAPSE_TEST_COMMIT_WAIT_S="60").until_testing()
    second = Call(earlier, IN_CHECKOUT).until_behind(first)
    assert not project.synapse("status", "--json").json()["waits"]

    first.let_pass()

    assert (second.finish(), first.finish(), pushed(project)) == (0, 0, 2)


def test_a_call_that_waited_too_long_proceeds_outside_the_queue(project):
    impatient = patched_program(project, "_MAX_WAIT_S = 0.5")
    first = Call(writer(project), IN_CHECKOUT).until_testing()
    second = Call(writer(project), IN_CHECKOUT.replace("synapse-git land", f"{impatient} land")).until_testing()
    assert f"without waiting longer for {first.agent.name}" in second.read()
    Call(writer(project), IN_CHECKOUT).until_behind(first)


def test_a_call_waits_at_most_half_its_timeout_or_90_seconds(project):
    first = Call(writer(project), IN_CHECKOUT).until_testing()
    hurried = Call(writer(project), IN_CHECKOUT, timeout_ms=1000).until_testing()
    assert f"without waiting longer for {first.agent.name}" in hurried.read()

    ahead = [first]
    for timeout_ms, longest_s in ((None, 60), (600_000, 90)):
        call = Call(writer(project), IN_CHECKOUT, timeout_ms=timeout_ms).until_behind(*ahead)
        announced_s = int(call.read().partition("Waiting up to ")[2].split()[0])
        assert longest_s - 20 < announced_s <= longest_s
        ahead.append(call)


def test_a_call_does_not_wait_if_the_hub_has_no_queue(project):
    Call(writer(project), IN_CHECKOUT).until_testing()
    # An older hub lacks the queue's route, and answers as this hub does for any unknown route.
    newer = patched_program(project, "_ROUTE = '/v2/unknown'")
    call = Call(writer(project), IN_CHECKOUT.replace("synapse-git", newer))
    assert call.finish() == 0 and "Waiting" not in call.read()


def test_waiting_calls_proceed_when_the_hub_restarts(project):
    agents = [writer(project) for _ in range(3)]
    first = Call(agents[0], IN_CHECKOUT).until_testing()
    second = Call(agents[1], IN_CHECKOUT).until_behind(first)
    third = Call(agents[2], IN_CHECKOUT).until_behind(first, second)
    project.stop_hub()
    project.done("synapse-git", "hub", "start")
    second.until_testing()
    third.until_testing()
    assert second.finish() == 0


@needs_namespaces
def test_calls_in_sandboxes_wait_for_each_other(project):
    line = IN_WORKTREE.replace("synapse-git", str(PROGRAMS / "synapse-git"))
    first = Call(writer(project, in_worktree=True), line, within=sandbox(project)).until_testing()
    second = Call(writer(project, in_worktree=True), line, within=sandbox(project)).until_behind(first)
    assert (first.finish(), second.finish(), pushed(project)) == (0, 0, 2)


@pytest.mark.parametrize("is_sandboxed", [False, pytest.param(True, marks=needs_namespaces)])
def test_codex_waits_and_keeps_its_place_during_its_next_call(project, is_sandboxed):
    project.done("synapse-git", "agents", "install", "codex", "--user")
    codex = Codex.started(project, route=OwnProcess, program="codex")
    codex.event("UserPromptSubmit", prompt="test and commit")
    read_only_git = ("sh", "-c", 'mount --bind .git .git && mount -o remount,ro,bind .git && "$@"', "sh")
    within = (*sandbox(project), *read_only_git) if is_sandboxed else ()
    first = Call(writer(project), TEST_AND_COMMIT).until_testing()
    second = Call(codex, TEST_AND_COMMIT, within=within).until_behind(first)

    codex.run("true")

    Call(writer(project), TEST_AND_COMMIT).until_behind(first, second)
    first.finish()
    second.until_testing()

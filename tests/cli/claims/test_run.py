"""``run`` holds a claim for as long as its command runs."""

import os
import signal
import subprocess
import sys
from contextlib import contextmanager

import psutil
import pytest

from synapse_git.base import processes
from synapse_git.client import hub_client
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.waiting import until

SHOW = ("--", "synapse-git", "checkpoint", "--show")


@contextmanager
def running(box, *arguments, first="true"):
    """Start a `run`, and yield its process and its command's PID. The command exits when its stdin is closed."""
    line = [PROGRAMS / "synapse-git", "run", *arguments, "--", "sh", "-c", f"{first} >&2; echo $$; exec cat"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(line, cwd=box.cwd, env=box.env, text=True, start_new_session=True, **pipes) as process:
        yield process, int(process.stdout.readline())


def test_a_failure_keeps_the_checkpoint_and_the_files_until_a_retry_succeeds(box, repo):
    draft = "echo draft >>src/a.py; synapse-git checkpoint --data 'tests next'; exit 7"
    failed = box.synapse("run", "-t", "job", "src", "--", "sh", "-c", draft)
    assert failed.code == 7 and failed.err.endswith("no longer claimed: src/a.py\n")
    assert "unfinished in the last day: job" in box.synapse("status").out

    assert box.synapse("run", "-t", "job", "--wait", "0", "src", *SHOW).json() == "tests next"
    assert box.synapse("run", "-t", "job", "src", *SHOW).json() is None
    assert "job" not in box.synapse("status").out


def test_a_wrong_command_line_claims_nothing(place):
    for arguments, status, hint in (
        ("src make -j4", 2, "put --"),
        ("-- make", 2, "name the paths"),
        ("src --", 2, "name the command"),
        ("src -- no-such-program", 127, "no such program"),
        ("src/a.py:10-20 -- true", 2, "without :10-20"),
        ("src/**/*.py -- true", 2, "synapse-git run --task wrong src -- true"),
    ):
        ended = place.synapse("run", "-t", "wrong", *arguments.split())
        assert ended.code == status and hint in ended.err, ended.err
    assert "wrong" not in place.synapse("log").out


def test_commands_inside_a_run_cannot_end_its_task(box, repo):
    box.done("git", "config", "synapse.guard.releaseOn", "commit")
    steps = """echo more >>src/a.py && git commit -qam step && synapse-git renew && synapse-git release --all &&
        ! synapse-git release && ! synapse-git handoff bob && ! synapse-git run src -- true &&
        synapse-git run docs -- true && synapse-git claim docs -t $SYNAPSE_TASK && ! synapse-git release src/a.py"""
    ended = box.synapse("run", "src/a.py", "--", "sh", "-c", steps)
    assert ended.code == 0 and "WAIT_CYCLE" in ended.err, ended.text
    assert "claimed docs, src/a.py" in ended.out
    assert not hub_client.claims(box.env)


def test_a_shared_run_is_listed_under_its_worktree(box, repo):
    """When it blocks another agent, it gets no message that asks it to release."""
    with running(box, "-t", "login", "--shared", "src", first="synapse-git update --status review"):
        assert "until its command ends" in box.synapse("claim", "--shared", "src", agent="bob").err
        row = "login run-login src its command ends repo, shared (review) sh"
        assert row in " ".join(box.synapse("status").out.split())
        (place,) = hub_client.query(box.env, "/v2/overview").document["worktrees"]
        titles = [task["title"] for agent in place["agents"] for task in agent["tasks"]]
        assert (place["name"], titles) == ("repo", ["login (review), until its command ends"])
        assert hub_client.query(box.env, "/v2/messages", agent="run-login").document["messages"] == []


def test_a_lost_task_stops_even_a_command_that_ignores_sigterm(box, repo):
    with running(box, "-t", "job", "src", first="trap '' TERM") as (process, command):
        box.done("synapse-git", "release", "-t", "job", "--force", "--reason", "stuck")
        with running(box, "-t", "job", "src"):  # the next attempt has the same name
            assert process.wait(60) == 1 and "NOT_HELD" in process.stderr.read()
            assert not processes.is_running(command, "")
            assert len(hub_client.claims(box.env)) == 1


def test_a_killed_run_frees_its_paths_and_keeps_its_checkpoint(box, repo):
    with running(box, "-t", "job", "src", first="trap '' TERM; synapse-git checkpoint --data 41") as (process, command):
        process.kill()
        until(lambda: not hub_client.claims(box.env), 60)
        assert not processes.is_running(command, "")
    assert box.synapse("run", "-t", "job", "src", *SHOW).json() == 41


def test_the_shell_guard_checks_the_command_inside_a_run(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    writer, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    writer.append("src/a.py")
    assert "src/a.py" in other.run("synapse-git run -t tidy docs -- git checkout -- src", check=False).refusal


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux lets a process adopt orphans")
def test_no_worker_outlives_a_failure_or_a_killed_supervisor(place):
    failed = place.synapse("run", "src", "--", "sh", "-c", "sleep 60 >/dev/null 2>&1 & echo $!; exit 1")
    assert not processes.is_running(int(failed.out), "")
    with running(place, "src", first="sleep 60 & true") as (process, command):
        (worker,) = psutil.Process(command).children()
        psutil.Process(command).parent().kill()
        assert process.wait(30) == 137
    until(lambda: not processes.is_running(worker.pid, ""))


def test_a_killed_supervisor_gives_status_137_even_after_a_release(place):
    """The claim is released before `run` notices that its supervisor process has been killed."""
    with running(place, "-t", "killed", "src") as (process, command):
        process.send_signal(signal.SIGSTOP)
        try:
            psutil.Process(command).parent().kill()
            # The hub would do this itself, after some seconds.
            place.done("synapse-git", "release", "-t", "killed", "--force", "--reason", "its process is gone")
        finally:
            process.send_signal(signal.SIGCONT)
        assert process.wait(30) == 137


def test_an_interrupted_run_keeps_its_checkpoint_and_propagates_sigint(place):
    graceful = "trap 'synapse-git checkpoint --data half; exit 0' TERM; sleep 60 & echo $$; wait"
    with running(place, "-t", "job", "src", first=graceful) as (process, _):
        process.terminate()
        assert process.wait(30) == 128 + signal.SIGTERM
    with running(place, "-t", "job", "src") as (process, _):
        os.killpg(process.pid, signal.SIGINT)
        assert process.wait(30) == -signal.SIGINT
    assert place.synapse("run", "-t", "job", "--wait", "0", "src", *SHOW).json() == "half"


def test_the_suggested_wait_command_repeats_the_original_claim(place):
    place.done("synapse-git", "claim", "--shared", "src", agent="ana")
    refused = place.synapse("claim", "-C", "src", "a.py", "../docs", "--shared", "-t", "search", "--agent", "bob")
    place.done("synapse-git", "release", agent="ana")
    place.done("sh", "-c", refused.err.partition("or wait: ")[2])
    (claim,) = hub_client.claims(place.env, agent="bob", task_id="search")
    assert (claim["worktree"], claim["paths"]) == ("", ["docs", "src/a.py"])


def test_a_failed_task_keeps_its_checkpoint_until_it_is_dismissed(box, repo):
    """Neither `status`, a plain `release` nor `checkpoint --show` removes the checkpoint."""
    box.synapse("run", "-t", "job", "src", "--", "sh", "-c", "synapse-git checkpoint --data STEP7; exit 1")
    shown = box.synapse("status", "-t", "job")
    assert shown.code == 1 and "unfinished" in shown.out and "STEP7" in shown.out
    assert "To read it" not in shown.out and "To continue from its checkpoint" in shown.err
    assert box.synapse("release", "-t", "job").code == 1  # as a script's trap would
    assert box.synapse("checkpoint", "--show", "-t", "job").json() == "STEP7"

    box.done("sh", "-c", shown.err.rpartition("To give it up: ")[2])
    assert "job" not in box.synapse("status").out
    assert box.synapse("run", "-t", "job", "src", *SHOW).json() is None


def test_status_explains_a_suspended_run_and_its_waiter(box, repo):
    line = [PROGRAMS / "synapse-git", "run", "-t", "next", "src", "--", "true"]
    with running(box, "-t", "job", "src") as (_, command):
        waiter = subprocess.Popen(line, cwd=repo, env=box.env, stderr=subprocess.DEVNULL)
        until(lambda: "has not started" in box.synapse("status", "next").err, 60)
        assert "run-next waits for src" in box.synapse("log").out
        assert box.synapse("release", "--dismiss", "job").code == 1

        os.kill(command, signal.SIGSTOP)
        until(lambda: psutil.Process(command).status() == psutil.STATUS_STOPPED)
        shown = box.synapse("status", "job").out
        os.kill(command, signal.SIGCONT)
        assert "is suspended" in shown and f"kill -CONT {command}\n" in shown and "run-next" in shown
        assert f"{command} (cat) is running" in box.synapse("status", "job").out
    assert waiter.wait(60) == 0
    log = box.synapse("log").out
    assert "run-next waited for src" in log and "task job ended, and released src" in log


def test_the_path_limit_is_checked_before_the_paths_themselves(place):
    ended = place.synapse("run", "src/*.py", *map(str, range(5000)), "--", "true")
    assert "5001 paths" in ended.err and ended.code != 0


def test_status_ignores_a_waiting_task_of_another_repository(box, repo):
    line = [PROGRAMS / "synapse-git", "run", "-t", "next", "src", "--", "true"]
    with running(box, "-t", "job", "src"):
        waiter = subprocess.Popen(line, cwd=repo, env=box.env, stderr=subprocess.DEVNULL)
        until(lambda: "has not started" in box.synapse("status", "next").err, 60)
        assert "nobody holds task next" in box.synapse("status", "next", cwd=box.init("other")).err
    assert waiter.wait(60) == 0

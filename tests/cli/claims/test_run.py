"""``run`` holds a claim for as long as its command runs."""

import subprocess
from contextlib import contextmanager

from synapse_git.base import processes
from synapse_git.client import hub_client
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.box import PROGRAMS
from tests.support.waiting import until

SHOW = ("--", "synapse-git", "checkpoint", "--show")


@contextmanager
def running(box, *arguments, first="true"):
    """Yield a run and its command's PID. The command ends with its input."""
    line = [PROGRAMS / "synapse-git", "run", *arguments, "--", "sh", "-c", f"{first} >&2; echo $$; exec cat"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(line, cwd=box.cwd, env=box.env, text=True, **pipes) as process:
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


def test_the_commands_own_steps_do_not_end_its_task(box, repo):
    box.done("git", "config", "synapse.guard.releaseOn", "commit")
    steps = """echo more >>src/a.py && git commit -qam step && synapse-git renew && synapse-git release --all &&
        ! synapse-git release && ! synapse-git handoff bob && ! synapse-git run src -- true &&
        synapse-git run docs -- true"""
    ended = box.synapse("run", "src/a.py", "--", "sh", "-c", steps)
    assert ended.code == 0 and "WAIT_CYCLE" in ended.err, ended.text
    assert not hub_client.claims(box.env)


def test_a_shared_run_is_shown_under_its_worktree_and_never_told_to_release(box, repo):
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
    with running(box, "-t", "job", "src", first="synapse-git checkpoint --data 41") as (process, _):
        process.kill()
    until(lambda: not hub_client.claims(box.env))
    assert box.synapse("run", "-t", "job", "src", *SHOW).json() == 41


def test_the_shell_guard_sees_through_a_run(box, repo):
    box.done("synapse-git", "agents", "install", "claude", "--user")
    writer, other = SimulatedAgent.started(box), SimulatedAgent.started(box)
    writer.append("src/a.py")
    assert "src/a.py" in other.run("synapse-git run -t tidy docs -- git checkout -- src", check=False).refusal

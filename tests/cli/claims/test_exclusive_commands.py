"""Tests for named locks, which protect things other than files.

``with`` holds a lock while a command runs, and ``claim --name`` holds one until it is released.
"""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from synapse_git.base import processes
from tests.cli.waiting_claims import until_queued
from tests.support.box import PROGRAMS, Box
from tests.support.waiting import until

FREE_WITHIN_S = 30.0


class Running:
    """A ``synapse-git with tests -- COMMAND`` in its own process group. The constructor waits until COMMAND runs."""

    def __init__(self, box: Box, command: str = "sleep 60") -> None:
        started = box.home / f"started-{time.monotonic_ns()}"
        line = [
            str(PROGRAMS / "synapse-git"),
            "with",
            "tests",
            "--",
            "sh",
            "-c",
            f"echo $$ >{started}.new; mv {started}.new {started}; exec {command}",
        ]
        self.process = subprocess.Popen(
            line, cwd=box.cwd, env=box.env | {"SYNAPSE_AGENT": "ana"}, start_new_session=True
        )
        until(lambda: started.exists() or self.process.poll() is not None)
        self.command = int(started.read_text())

    def end(self) -> None:
        for pid in (self.process.pid, self.command):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.process.wait()


@pytest.fixture
def running(place: Box) -> Iterator[Running]:
    started = Running(place)
    yield started
    started.end()


def soon_free(box: Box) -> bool:
    """Return true if another agent gets the lock `tests` within FREE_WITHIN_S."""
    ended = box.synapse("with", "tests", "--wait", f"{FREE_WITHIN_S:g}s", "--", "echo", "mine", agent="ben")
    return ended.out == "mine\n"


def test_with_runs_the_command_and_then_frees_the_lock(place: Box) -> None:
    """The command gets its arguments and stdin, and its exit status is passed on."""
    ended = place.synapse("with", "tests", "--", "sh", "-c", "cat; exit 7", stdin=b"given", agent="ana")
    assert (ended.code, ended.out, ended.err) == (7, "given", "")
    assert place.synapse("status", "--json").json()["claims"] == []
    missing = place.synapse("with", "tests", "--", "no-such-program")
    assert (missing.code, missing.err) == (127, "synapse-git: cannot run no-such-program: No such file or directory\n")


def test_a_waiting_command_prints_who_holds_the_lock(place: Box, running: Running) -> None:
    """A second command of the holding agent waits too. The holder gets no message that asks it to hurry."""
    (claim,) = place.synapse("status", "--json").json()["claims"]
    assert (claim["owner"], claim["paths"], claim["worktree"]) == ("ana", ["tests"], "names")
    line = [str(PROGRAMS / "synapse-git"), "with", "tests", "--", "true"]
    with subprocess.Popen(
        line, cwd=place.cwd, env=place.env | {"SYNAPSE_AGENT": "ana"}, stderr=subprocess.PIPE
    ) as first:
        assert first.stderr and first.stderr.readline() == "waiting for ana … (Ctrl-C to cancel)\n".encode()
        until_queued(place)
        second = place.synapse("with", "tests", "--wait", "1s", "--", "true", agent="ben")
        assert (
            second.code == 1
            and "waiting up to 1 s for ana, as number 2 in the queue … (Ctrl-C to cancel)" in second.err
        )
        first.send_signal(signal.SIGINT)
        assert first.wait() == -signal.SIGINT  # a shell reports 130, and ends its loop
    assert "no messages" in place.synapse("inbox", agent="ana").out


@pytest.mark.parametrize("killed", ["command", "both"] + ["itself"] * (sys.platform == "linux"))
def test_the_lock_is_free_after_a_kill(place: Box, running: Running, killed: str) -> None:
    """If only `with` is killed, Linux ends its command. Elsewhere the command keeps the lock until it ends."""
    if killed != "itself":
        os.kill(running.command, signal.SIGKILL)
    if killed != "command":
        os.kill(running.process.pid, signal.SIGKILL)
    assert soon_free(place)


WORKER = """
trap 'touch stopping' TERM
touch started
for _ in $(seq 600); do [ -e finish ] && exit; sleep 0.1; done
"""


@pytest.mark.parametrize("stop", ["terminate"] + ["kill", "kill the command"] * (sys.platform == "linux"))
def test_a_stopped_command_keeps_the_lock_until_its_worker_exits(place: Box, tmp_path: Path, stop: str) -> None:
    (tmp_path / "worker.sh").write_text(WORKER)
    running = Running(place, f"sh -c 'cd {tmp_path}; sh worker.sh; echo done'")
    try:
        until((tmp_path / "started").exists)
        pid = running.command if stop == "kill the command" else running.process.pid
        os.kill(pid, signal.SIGTERM if stop == "terminate" else signal.SIGKILL)
        until((tmp_path / "stopping").exists)
        assert place.synapse("with", "tests", "--wait", "2s", "--", "true", agent="ben").code == 1
    finally:
        (tmp_path / "finish").touch()
        running.process.wait(30)
    assert soon_free(place)


def test_a_command_that_exits_normally_may_leave_a_background_process(place: Box) -> None:
    pid = int(place.done("synapse-git", "with", "tests", "--", "sh", "-c", "sleep 60 >/dev/null 2>&1 & echo $!"))
    assert soon_free(place)
    assert processes.is_running(pid, "")
    os.kill(pid, signal.SIGKILL)


def test_the_lock_survives_a_killed_hub(box: Box) -> None:
    """The lock is still freed when the command ends."""
    box.cwd = box.init()
    running = Running(box, "sh -c 'until [ -e finish ]; do sleep 0.1; done'")
    os.kill(box.hub_pid(), signal.SIGKILL)
    meanwhile = box.synapse("with", "tests", "--wait", "1s", "--", "true", agent="ben")
    box.write("finish")
    assert meanwhile.code == 1
    assert soon_free(box)
    assert running.process.wait() == 0


def test_slots_limit_the_number_of_concurrent_commands(place: Box) -> None:
    """Two agents start eight commands at once, for two slots."""
    log = place.home / "log"
    # The first command waits for the second, so both slots are used at once however slowly the commands start.
    second_has_begun = f"[ $(grep -c + {log}) -ge 2 ]"
    script = f"echo + >>{log}; until {second_has_begun}; do sleep 0.05; done; sleep 0.3; echo - >>{log}"
    line = [str(PROGRAMS / "synapse-git"), "with", "build", "--slots", "2", "--", "sh", "-c", script]
    agents = [place.env | {"SYNAPSE_AGENT": name} for name in ("ana", "ben")]
    started = [subprocess.Popen(line, cwd=place.cwd, env=agents[number % 2]) for number in range(8)]
    assert [one.wait(60) for one in started] == [0] * 8
    count = most = 0
    for step in log.read_text().split():
        count += 1 if step == "+" else -1
        most = max(most, count)
    assert (count, most) == (0, 2)


def test_a_claimed_name_is_exclusive_and_independent_of_paths(place: Box) -> None:
    """Another agent cannot claim the name, but can claim a directory that has the same name."""
    Path(place.cwd / "issue-214").mkdir()
    granted = place.synapse("claim", "--name", "issue-214", agent="ana")
    assert granted.out.startswith("claimed issue-214 for task issue-214 as ana until ") and not granted.err
    assert place.synapse("claim", "--name", "issue-214", agent="ben").code == 1
    assert place.synapse("claim", "--name", "issue-214", "-t", "other", agent="ben").code == 1
    assert place.synapse("claim", "issue-214", "-t", "files", agent="ben").code == 0
    assert place.synapse("claim", "--name", "issue-214", agent="ana").out.startswith("renewed")
    assert place.synapse("release", "issue-214", agent="ana").code == 0
    assert place.synapse("claim", "--name", "issue-214", agent="ben").code == 0
    assert place.synapse("claim", "--name", "a", "b", agent="ben").code == 2


def test_a_lost_lock_is_reported_while_its_command_keeps_running(place):
    line = [PROGRAMS / "synapse-git", "with", "deploy", "--", "sh", "-c", "echo began; exec cat"]
    pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
    with subprocess.Popen(line, cwd=place.cwd, env=place.env, text=True, **pipes) as holder:
        holder.stdout.readline()
        assert place.synapse("with", "deploy", "--wait", "0", "--", "true").code == 1
        assert "is running" in place.done("synapse-git", "status", "deploy")
        place.done("synapse-git", "release", "deploy", "--force", "--reason", "stuck")
        assert "the lock deploy was lost" in holder.stderr.readline()
        assert holder.communicate("still running") == ("still running", "")
    assert holder.returncode == 0

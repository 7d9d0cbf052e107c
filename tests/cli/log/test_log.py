"""Tests for `log`: --limit, output on a terminal, and --follow across restarts of the hub."""

import json
import os
import pty
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
import pytest

from synapse_git.client import hub_client
from tests.support.box import PROGRAMS, Box
from tests.support.waiting import until

RENEWALS = 60


@pytest.fixture
def busy(crowd: Box) -> Iterator[Box]:
    """Ana has claimed src for the task login, and has renewed the claim RENEWALS times."""
    if not (crowd.cwd / "repo").exists():
        crowd.init()
    home, crowd.cwd = crowd.cwd, crowd.cwd / "repo"
    claim = json.loads(crowd.done("synapse-git", "claim", "src", "-t", "login", "--json", agent="ana"))
    for _ in range(RENEWALS):
        hub_client.command(
            crowd.env, "/v2/claim", {name: claim[name] for name in ("task_id", "namespace")} | {"agent": "ana"}
        )
    yield crowd
    crowd.cwd = home


def test_limit_gives_the_newest_lines(busy: Box) -> None:
    """The limit counts printed lines, so events that print no line do not count."""
    everything = busy.synapse("log").out.splitlines()
    assert busy.synapse("log", "--limit", "3").out.splitlines() == everything[-3:]
    assert busy.synapse("log", "--limit", "100000").out.splitlines() == everything
    assert busy.synapse("log", "--limit", "0").out == ""
    assert busy.synapse("log", "--limit", "-1").code == 2


def test_limit_counts_events_with_json(busy: Box) -> None:
    """Bookkeeping events count too."""
    everything = busy.synapse("log", "--json").json()["events"]
    assert busy.synapse("log", "--json", "--limit", "2").json()["events"] == everything[-2:]


def test_a_terminal_gets_the_newest_screenful(busy: Box) -> None:
    """A terminal gets 50 lines, while a pipe gets the whole log."""
    assert len(busy.synapse("log").out.splitlines()) > RENEWALS
    ours, theirs = pty.openpty()
    env = busy.env | {"TERM": "xterm"}
    with subprocess.Popen([PROGRAMS / "synapse-git", "log"], cwd=busy.cwd, env=env, stdout=theirs) as process:
        os.close(theirs)
        shown = b""
        try:
            while part := os.read(ours, 65536):
                shown += part
        except OSError:
            # Reading from a terminal fails once its other side is closed.
            pass
    os.close(ours)
    assert process.returncode == 0
    assert shown.count(b"\n") == 50


@contextmanager
def followed(box: Box, *words: str) -> Iterator[subprocess.Popen[str]]:
    """Run ``log --follow --json`` during the block, for 30 seconds at most."""
    argv = [str(PROGRAMS / "synapse-git"), "log", "--follow", "--json", *words]
    with subprocess.Popen(
        argv, cwd=box.cwd, env=box.env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        patience = threading.Timer(30, process.kill)
        patience.start()
        try:
            yield process
        finally:
            patience.cancel()
            process.kill()


def until_release(process: subprocess.Popen[str]) -> list[int]:
    """Return the sequence numbers of the events up to and including the next release."""
    assert process.stdout
    numbers = []
    for line in process.stdout:
        event = json.loads(line)
        numbers.append(int(event["id"].partition(":")[2]))
        if event["kind"] == "claim_released":
            return numbers
    raise AssertionError("the stream ended")


def test_follow_with_limit_starts_at_the_newest_event(busy: Box) -> None:
    present = busy.synapse("hub", "status", "--json").json()["seq"]
    with followed(busy, "--limit", "1") as process:
        assert process.stdout
        assert json.loads(process.stdout.readline())["id"].endswith(f":{present}")
        busy.done("synapse-git", "release", "-t", "login", agent="ana")
        assert until_release(process)[0] == present + 1


@pytest.mark.parametrize("way", ["stop", "kill"])
def test_follow_continues_without_a_gap_after_a_hub_restart(busy: Box, way: str) -> None:
    """The hub is stopped or killed. The follower does not start a new hub, and misses or repeats no event."""
    present = busy.synapse("hub", "status", "--json").json()["seq"]
    with followed(busy) as process:
        assert process.stdout and process.stderr
        seen = [json.loads(process.stdout.readline())["id"].partition(":")[2] for _ in range(present)]
        assert seen == [str(number) for number in range(1, present + 1)]
        if way == "stop":
            busy.done("synapse-git", "hub", "stop")
        else:
            os.kill(busy.synapse("hub", "status", "--json").json()["pid"], 9)
        assert "the hub stopped" in process.stderr.readline()
        follower = psutil.Process(process.pid)
        pauses = follower.num_ctx_switches().voluntary
        until(lambda: follower.num_ctx_switches().voluntary > pauses + 2)  # it has looked for a hub again
        assert follower.children() == []
        assert busy.synapse("hub", "status").code == 3
        busy.done("synapse-git", "claim", "docs", "-t", "more", agent="ana")
        busy.done("synapse-git", "release", "-t", "login", agent="ana")
        numbers = until_release(process)
        assert numbers == list(range(present + 1, present + 1 + len(numbers)))


def test_log_shows_only_the_current_repository(box: Box) -> None:
    """With --all, or outside any repository, it shows all repositories and names each line's repository."""
    shop, blog = box.init("shop"), box.init("blog")
    box.done("synapse-git", "claim", "src", agent="ana", cwd=shop)
    box.done("synapse-git", "claim", "docs", agent="ben", cwd=blog)
    here = box.done("synapse-git", "log", cwd=shop)
    assert "ana claimed src" in here and "ben claimed" not in here
    for said in (box.done("synapse-git", "log", "--all", cwd=shop), box.done("synapse-git", "log")):
        assert [line.split()[-1] for line in said.splitlines() if " claimed " in line] == [f"[{shop}]", f"[{blog}]"]


def test_a_commit_is_logged_under_the_committers_agent_name(box: Box, repo: Path) -> None:
    for agent in ("bob", ""):
        box.done("git", "commit", "-q", "--allow-empty", "-m", f"by {agent or 'me'}", agent=agent)
    until(lambda: '"by me"' in box.done("synapse-git", "log"))
    commits = [line.split() for line in box.done("synapse-git", "log").splitlines() if " committed " in line]
    assert [(words[2], words[-1]) for words in commits] == [("bob", 'bob"'), ("you", 'me"')]

"""log: its newest part, what a terminal gets of it, and following it over restarts of the hub."""

from __future__ import annotations

import json
import os
import pty
import subprocess
import threading
from collections.abc import Iterator, Sequence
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
    """Ana took src for the task login, and renewed it again and again."""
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
    """Lines, not events: what makes no line does not count. More than there is gives all there is."""
    everything = busy.synapse("log").out.splitlines()
    assert busy.synapse("log", "--limit", "3").out.splitlines() == everything[-3:]
    assert busy.synapse("log", "--limit", "100000").out.splitlines() == everything
    assert busy.synapse("log", "--limit", "0").out == ""
    assert busy.synapse("log", "--limit", "-1").code == 2


def test_limit_counts_events_in_documents(busy: Box) -> None:
    """The newest two of all, bookkeeping included."""
    everything = busy.synapse("log", "--json").json()["events"]
    assert busy.synapse("log", "--json", "--limit", "2").json()["events"] == everything[-2:]


def test_a_terminal_gets_the_newest_screenful(busy: Box) -> None:
    """A person did not ask for all of it; a pipe gets everything."""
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
            pass  # how a terminal ends whose other side is closed
    os.close(ours)
    assert process.returncode == 0
    assert shown.count(b"\n") == 50


@contextmanager
def followed(box: Box, *words: str, verb: Sequence[str] = ("log", "--follow")) -> Iterator[subprocess.Popen[str]]:
    """``log --follow --json`` while the block runs, for half a minute at most."""
    argv = [str(PROGRAMS / "synapse-git"), *verb, "--json", *words]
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
    """The numbers of the events up to the next release."""
    assert process.stdout
    numbers = []
    for line in process.stdout:
        event = json.loads(line)
        numbers.append(int(event["id"].partition(":")[2]))
        if event["kind"] == "claim_released":
            return numbers
    raise AssertionError("the stream ended")


def test_following_begins_with_the_newest(busy: Box) -> None:
    """``--limit 1 --follow``: the last event there is, then what comes."""
    present = busy.synapse("hub", "status", "--json").json()["seq"]
    with followed(busy, "--limit", "1") as process:
        assert process.stdout
        assert json.loads(process.stdout.readline())["id"].endswith(f":{present}")
        busy.done("synapse-git", "release", "-t", "login", agent="ana")
        assert until_release(process)[0] == present + 1


def test_watch_is_an_earlier_name_for_following(busy: Box) -> None:
    """From now on."""
    with followed(busy, verb=["watch"]) as process:
        assert process.stdout
        threading.Timer(1.0, lambda: busy.done("synapse-git", "claim", "-t", "late", "late", agent="ana")).start()
        assert json.loads(process.stdout.readline())["claim"]["task_id"] == "late"


@pytest.mark.parametrize("way", ["stop", "kill"])
def test_following_goes_on_without_a_gap_over_a_restart(busy: Box, way: str) -> None:
    """The hub is stopped or killed; what happens after the next start follows at once, nothing twice, and it is not
    the follower that starts it."""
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


def test_the_log_is_about_this_repository(box: Box) -> None:
    """With --all, and outside of any, each line says which one it is about."""
    shop, blog = box.init("shop"), box.init("blog")
    box.done("synapse-git", "claim", "src", agent="ana", cwd=shop)
    box.done("synapse-git", "claim", "docs", agent="ben", cwd=blog)
    here = box.done("synapse-git", "log", cwd=shop)
    assert "ana claimed src" in here and "ben claimed" not in here
    for said in (box.done("synapse-git", "log", "--all", cwd=shop), box.done("synapse-git", "log")):
        assert [line.split()[-1] for line in said.splitlines() if " claimed " in line] == [f"[{shop}]", f"[{blog}]"]


def test_a_commit_goes_by_the_name_that_its_maker_has_chosen(box: Box, repo: Path) -> None:
    for agent in ("bob", ""):
        box.done("git", "commit", "-q", "--allow-empty", "-m", f"by {agent or 'me'}", agent=agent)
    until(lambda: '"by me"' in box.done("synapse-git", "log"))
    commits = [line.split() for line in box.done("synapse-git", "log").splitlines() if " committed " in line]
    assert [(words[2], words[-1]) for words in commits] == [("bob", 'bob"'), ("you", 'me"')]

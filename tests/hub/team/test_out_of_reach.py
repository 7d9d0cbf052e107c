"""What people and agents read while the owner cannot be reached, and afterwards."""

import asyncio
import os
import signal
import socket
from contextlib import contextmanager

import pytest

from tests.hub.team import two_hubs
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, free_port, pair
from tests.support.waiting import settle, until


@contextmanager
def asleep(host):
    pid = host.hub_pid()
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def test_status_warns_in_the_teams_repositories_until_the_owner_is_back(team):
    a, b = team
    settle(b)
    assert "warning" not in b.synapse("status").out
    a.stop_hub()
    b.stop_hub()  # a hub that has had no contact since its start must warn too
    assert f"warning: a, the owner of {NAMESPACE}, cannot be reached" in b.synapse("status").out
    assert "cannot be reached" not in b.synapse("status", cwd=b.init("other")).text
    assert f"the team {NAMESPACE} is out of reach" in b.synapse("doctor", cwd=b.home).out
    a.done("synapse-git", "hub", "start")
    until(lambda: "warning" not in b.synapse("status").out, 3 * PROMPTLY_S)


def test_an_answer_from_the_owner_ends_the_wait_before_reconnecting(tmp_path, monkeypatch):
    async def play(team):
        team.way.closed = True
        follower = team.b.services.peer_feeds.follower("a")
        following = asyncio.create_task(follower.run())
        await follower.tried.wait()
        team.way.closed = False
        assert "epoch" in await team.b.claim("login", "src")
        team.way.closed = True  # so that the next attempt ends at once
        follower.tried.clear()
        await asyncio.wait_for(follower.tried.wait(), PROMPTLY_S)
        following.cancel()

    monkeypatch.setattr("synapse_hub.peers.feed_client.random.uniform", lambda *_: 3600)  # stretches the wait
    with two_hubs.pair(tmp_path) as team:
        asyncio.run(play(team))


def test_doctor_gives_a_working_fix_for_an_owner_that_cannot_listen(box):
    port = free_port()
    box.done("synapse-git", "team", "init", NAMESPACE, "--listen", f"127.0.0.1:{port}")
    box.stop_hub()
    with socket.create_server(("127.0.0.1", port)):
        diagnosis = box.synapse("doctor", "--json")
        (wrong,) = [finding for finding in diagnosis.json()["findings"] if finding["ok"] is False]
        assert diagnosis.code == 1 and "cannot listen" in wrong["what"]
        assert "cannot listen" in box.synapse("status").out
        cure = wrong["fix"].partition(": ")[2].replace("HOST:PORT", f"127.0.0.1:{free_port()}")
        box.done("sh", "-c", cure)
        assert box.synapse("doctor").code == 0


def test_an_unchecked_commit_or_push_is_reported_as_unchecked_not_as_an_override(team):
    a, b = team
    b.stop_hub()  # so that it does not hear of the claim
    a.done("synapse-git", "claim", "src/a.py", agent="ana")
    a.stop_hub()
    assert "this change was not checked" in b.commit("src/a.py", "ben").err
    pushed = b.git("push", "-q", "origin", "HEAD:topic")
    assert pushed.code == 0 and "this push was not checked" in pushed.err and "working on" not in pushed.err
    a.done("synapse-git", "hub", "start")
    until(lambda: "was not checked against your claim" in a.synapse("inbox", agent="ana").out, PROMPTLY_S)
    assert "To see if it happened, ask: synapse-git send --to b/ben" in a.synapse("inbox", agent="ana").out
    for host in team:
        logged = host.synapse("log").out
        assert "ben made an unchecked change (commit) on src/a.py" in logged and "overrode" not in logged


@pytest.mark.parametrize("action", ["commit", "claim"])
@pytest.mark.real_deadlines
def test_a_holder_is_not_notified_of_a_request_that_had_timed_out(team, action):
    a, b = team

    def attempt():
        return b.commit("src/a.py", "ben") if action == "commit" else b.synapse("claim", "src/a.py", agent="ben")

    a.done("synapse-git", "claim", "src", agent="ana")
    b.done("synapse-git", "check", "docs")  # leaves a connection open, in which the next request waits
    with asleep(a):
        assert "did not answer" in attempt().err
    assert b.commit("src/b.py", "cy").code == 1
    told = a.synapse("inbox", agent="ana").out
    assert "b/cy was refused" in told and "b/ben was refused" not in told


@pytest.mark.real_deadlines
def test_a_timeout_marks_the_owner_unreachable_until_the_next_contact(box, tmp_path):
    with pair(box, tmp_path, "--edits", "warn") as (a, b):
        until(lambda: b.synapse("conflicts", "--all-hosts").code == 0, PROMPTLY_S)
        with asleep(a):
            assert "did not answer" in b.commit("src/a.py", "ben").err
            assert "a cannot be reached (it did not answer" in b.synapse("team", "status").out
            assert "cannot be reached" in b.synapse("status").out
            compared = b.synapse("conflicts", "--all-hosts")
            assert compared.code == 0 and "cleanly" not in compared.out and "cannot be reached" in compared.err
        a.done("synapse-git", "claim", "docs", agent="ana")  # the feed brings it
        until(lambda: "a can be reached" in b.synapse("team", "status").out, PROMPTLY_S)
        assert "warning" not in b.synapse("status").out

"""Machines that go offline, lose their connections, or get another address."""

import asyncio
import time

import pytest

from tests.faults.scale import long_only, variants
from tests.hub.team import two_hubs
from tests.hub.team.far_member import far_pair
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, invite, join
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import settle, until


def test_after_two_timeouts_commits_skip_the_owner_until_a_probe_succeeds(tmp_path, monkeypatch):
    async def play(team):
        deliver, is_back = team.way.deliver, asyncio.Event()

        async def stalled(request):
            await is_back.wait()
            return await deliver(request)

        team.way.deliver = stalled
        await team.a.claim("login", "src", agent="ana")
        with monkeypatch.context() as patch:
            patch.setattr("synapse_hub.peers.forwarding.OWNER_VERDICT_DEADLINE_SECONDS", 0.01)
            for _ in range(2):
                await team.b.commits("src/a.py")
        team.way.sent.clear()
        assert (await team.b.commits("src/a.py")).json()["reason"] == "OWNER_UNREACHABLE"
        assert "/v2/guard" not in [request.target for request in team.way.sent]
        is_back.set()
        await asyncio.wait_for(team.b.services.forwarder.contact.next_answer("a").wait(), PROMPTLY_S)
        assert (await team.b.commits("src/a.py")).json()["reason"] == "SCOPE_CONFLICT"

    with two_hubs.pair(tmp_path) as team:
        asyncio.run(play(team))


def test_an_idle_connection_is_reused_and_a_commit_is_checked_if_it_died(box, tmp_path):
    with far_pair(box, tmp_path) as (owner, member, link):

        def reuses_an_idle_connection():
            time.sleep(5.5)  # other connections are closed by now
            accepted = link.accepted
            member.done("synapse-git", "check", "docs")
            return link.accepted == accepted

        until(reuses_an_idle_connection, 30)  # a heartbeat may be using it
        link.forget()
        owner.done("synapse-git", "claim", "src", agent="ana")
        assert "SCOPE_CONFLICT" in member.commit("src/a.py", "ben").err


def test_an_edit_during_a_feed_gap_is_reported_only_if_it_followed_the_claim(box, tmp_path):
    with far_pair(box, tmp_path) as (owner, member, link):
        member.done("synapse-git", "agents", "install", "claude", "--user")
        agent = SimulatedAgent.started(member)
        link.silent = True
        agent.write("src/b.py")
        time.sleep(2)  # more than the tolerance for differences between the hubs' clocks
        owner.done("synapse-git", "claim", "src", agent="ana")
        agent.write("src/a.py")
        settle(member)  # the edit is judged without the claim
        link.heal()
        told = []

        def hears():
            told.append(owner.synapse("inbox", agent="ana").out)
            return "src/a.py" in told[-1]

        until(hears, 3 * PROMPTLY_S)
        assert "src/b.py" not in "".join(told)


@long_only
def test_a_member_with_a_new_address_gets_updates_before_its_feed_times_out(wired):
    owner, member = wired.hosts
    owner.done("synapse-git", "claim", "docs", agent="cy")
    until(lambda: "a/cy" in member.synapse("status", "--all-hosts").out, PROMPTLY_S)
    wired.net.renumber("b")
    owner.done("synapse-git", "claim", "src", agent="ana")
    until(lambda: "a/ana" in member.synapse("status", "--all-hosts").out, 30)


@pytest.mark.parametrize("listens", variants(["at one address", "everywhere"], short=["everywhere"]))
def test_an_owner_with_a_new_address_fails_doctor_until_its_member_has_joined_again(wired, listens):
    owner, member = wired.hosts
    if listens == "everywhere":  # in its own network namespace
        owner.done("synapse-git", "team", "init", NAMESPACE, "--listen", "0.0.0.0:0")
    member.done("synapse-git", "claim", "src", "-t", "login", agent="ben")
    address = wired.net.renumber("a")
    diagnosis = owner.synapse("doctor", cwd=owner.home)
    assert diagnosis.code == 1 and wired.net.address("a") in diagnosis.out and "join again" in diagnosis.out
    if listens == "at one address":
        moved = owner.synapse("team", "init", NAMESPACE, "--listen", f"{address}:0")
        assert moved.code == 0 and "follow by themselves" not in moved.err
    assert join(member, *invite(owner)).code == 0
    member.done("synapse-git", "release", "-t", "login", agent="ben")
    owner.done("synapse-git", "doctor", cwd=owner.home)

"""A namespace moves to another hub: claims go along, members follow, and two hubs never grant at once."""

import asyncio
import subprocess
from contextlib import ExitStack
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from synapse_git.base import hub_process
from synapse_git.base.constants import REVOCATION_SECONDS
from synapse_hub import hub_config
from synapse_hub.hub_config import ListenAddress
from tests.hub.services import running
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, join, origin, start_team
from tests.hub.team.two_hubs import Side, Way, pair
from tests.support.waiting import settle, until


def owner(host):
    (item,) = host.synapse("team", "status", "--json").json()["namespaces"]
    return item["owner"]


def held(host):
    return {one["task_id"]: (one["owner"], one["epoch"]) for one in host.synapse("status", "--json").json()["claims"]}


def test_claims_move_with_the_namespace_and_every_member_follows(box, tmp_path):
    """One member is connected and waits for a claim; later it is offline. Then the namespace goes back."""
    upstream = origin(box)
    with ExitStack() as stack:
        a, b, c = (stack.enter_context(Host(tmp_path, name)) for name in "abc")
        for host in (a, b, c):
            host.clone(upstream)
        assert join(b, *start_team(a), "--listen", "127.0.0.1:0").code == 0
        assert join(c, *start_team(a)).code == 0
        for host in (a, b, c):
            host.done("synapse-git", "claim", f"src/{host.name}.py", "-t", host.name, agent="ana")
        before = held(a)
        refused = a.synapse("team", "transfer", NAMESPACE, "c")
        assert refused.code == 1 and "--listen" in refused.text, refused.text
        words = ["synapse-git", "claim", "src/a.py", "-t", "next", "--agent", "cy", "--wait", "5m"]
        waiter = stack.enter_context(subprocess.Popen(words, cwd=c.cwd, env=c.env, stdout=subprocess.DEVNULL))
        stack.callback(waiter.kill)
        until(lambda: "c/cy" in a.synapse("inbox", agent="ana").out, PROMPTLY_S)

        moved = a.synapse("team", "transfer", NAMESPACE, "b", "--json").json()
        assert (moved["owner"], moved["term"], moved["claims"], moved["uninformed"]) == ("b", 1, 3, [])
        assert owner(c) == "b"
        assert held(b) == {"a": ("a/ana", before["a"][1]), "b": ("ana", before["b"][1]), "c": before["c"]}
        a.done("synapse-git", "release", "-t", "a", agent="ana")
        assert waiter.wait(30) == 0
        assert held(b)["next"][1] > max(epoch for _, epoch in before.values())
        assert "c/ana" in a.commit("src/c.py", "dan").text
        settle(b, c)
        assert "no longer yours" not in c.synapse("inbox", agent="ana").out + b.synapse("inbox", agent="ana").out

        c.stop_hub()
        assert "not told yet: c" in b.synapse("team", "transfer", NAMESPACE, "a").err
        assert "b/ana" in c.synapse("claim", "src/b.py", agent="cy").text
        assert owner(c) == "a"

        # An old hub.toml does not bring the namespace back.
        b.stop_hub()
        directory = hub_process.state_dir(b.env)
        file = hub_config.read(directory)
        stale = replace(file.namespaces[NAMESPACE], owner="b", term=1)
        hub_config.write(directory, replace(file, namespaces={NAMESPACE: stale}))
        assert "c/cy" in b.synapse("claim", "src/a.py", agent="ben").text
        assert owner(b) == "a"


# ---- failures, with two hubs in this process ----


def connect(a, b):
    """Let both hubs listen and reach each other. Return the fake links from a to b and from b to a."""
    there, back = Way(b.door), Way(a.door)
    for side, other, way in ((a, b, there), (b, a, back)):
        peers = {other.name: other.peer(f"https://{other.name}:1")}
        side.knows(replace(side.team.settings, listen=ListenAddress("127.0.0.1", 1), peers=peers))
        side.team.road = lambda *_, side=side, other=other, way=way: side.client_of(other, way)
        side.services.peer_feeds.update_followers = lambda: None  # the test reads the feeds
    return there, back


async def transfer(side, to, **more):
    return (await side.ask("/v2/team/transfer", {"namespace": NAMESPACE, "to": to, **more})).json()


def grants(side):
    return side.team.resolve(NAMESPACE).kind == "local"


def break_after_offer(way):
    """Let the offer of a transfer through, and stall the requests that follow the freeze."""

    def alter(request):
        way.stalls = b'"part":0' not in request.body

    way.alter = alter


def fail_write(monkeypatch, side, number):
    """The hub's ``number``-th write of hub.toml fails, like a crash just before it."""
    write, counted = hub_config.write, []

    def failing(directory, file, **options):
        if directory == side.directory:
            counted.append(file)
            if len(counted) == number:
                raise OSError(5, "Input/output error")
        write(directory, file, **options)

    monkeypatch.setattr(hub_config, "write", failing)


FAILURES = [
    "offer lost",
    "freeze not written",
    "request lost",
    "members not written",
    "owner not written",
    "answer lost",
]


@pytest.mark.parametrize("failure", FAILURES)
def test_inv_mh_1_an_interrupted_transfer_is_finished_by_repeating_it(tmp_path, monkeypatch, failure):
    """Both hubs restart before the repeat. At most one grants meanwhile, and claims, checkpoints and keys survive."""
    monkeypatch.setattr("synapse_hub.peers.transfer._PAUSE_S", 0.01)

    async def interrupted(a, b):
        there, _ = connect(a, b)
        await a.claim("ended", "old", agent="ana", ttl_s=60)
        await a.ask("/v2/checkpoint", {"task_id": "ended", "agent": "ana", "namespace": NAMESPACE, "data": "left"})
        a.rig.clock.at += 100
        first = await a.claim("ta", "src", agent="ana", key="k"), await b.claim("tb", "docs", key="k")
        match failure:
            case "offer lost":
                there.closed = True
            case "freeze not written":
                fail_write(monkeypatch, a, 1)
            case "request lost":
                break_after_offer(there)
            case "members not written":
                fail_write(monkeypatch, b, 1)
            case "owner not written":
                fail_write(monkeypatch, b, 2)
            case "answer lost":
                there.alter = lambda request: setattr(there, "lose", int(b'"part":0' not in request.body))
        assert "reason" in await transfer(a, "b")
        assert grants(a) == (failure in FAILURES[:2]) and grants(b) == (failure == "answer lost")
        if not grants(a):
            assert (await a.claim("late", "x", agent="ana"))["reason"] == "OWNER_UNREACHABLE"
            assert (await a.ask("/v2/heartbeat", {"agent": "ana"})).json()["reason"] == "OWNER_UNREACHABLE"
        return first

    async def repeated(a, b, first):
        connect(a, b)
        assert not (grants(a) and grants(b))
        assert (await transfer(a, "b"))["term"] == 1
        assert grants(b) and not grants(a) and not a.rig.hub.state.claims
        assert hub_config.read(b.directory).namespaces[NAMESPACE].owner == "b"
        again = await a.claim("ta", "src", agent="ana", key="k"), await b.claim("tb", "docs", key="k")
        for old, new in zip(first, again, strict=True):
            assert (new["replayed"], new["owner"], new["epoch"]) == (True, old["owner"], old["epoch"])
        assert (await b.claim("other", "src"))["reason"] == "SCOPE_CONFLICT"
        assert (await b.claim("ended", "old"))["checkpoint"] == "left"
        left = b.rig.hub.state.claims[NAMESPACE, "ta"].lease_expires_at - b.rig.clock.now()
        assert left == pytest.approx(3600)

    with pair(tmp_path) as (a, b, _):
        first = asyncio.run(interrupted(a, b))
    with running(Path(a.directory), a.rig.clock) as one, running(Path(b.directory), b.rig.clock) as two:
        a, b = Side(Path(a.directory), "a", one), Side(Path(b.directory), "b", two)
        for side in (a, b):
            side.team.load()
        asyncio.run(repeated(a, b, first))


def test_an_interrupted_transfer_resumes_on_contact_with_the_next_owner(tmp_path):
    """Nobody has to repeat the command."""

    async def scenario(a, b):
        there, _ = connect(a, b)
        await a.claim("ta", "src", agent="ana")
        break_after_offer(there)
        assert "being transferred to b" in (await transfer(a, "b"))["detail"]
        connect(a, b)
        await a.hears(b)
        assert (await a.claim("other", "src", agent="al"))["reason"] == "SCOPE_CONFLICT"
        assert grants(b)

    with pair(tmp_path) as (a, b, _):
        asyncio.run(scenario(a, b))


def test_a_delayed_message_from_an_earlier_term_does_not_remove_a_member(tmp_path):
    """The member reports that it has followed a transfer, but the namespace has been transferred back since."""

    async def scenario(a, b):
        connect(a, b)
        await b.claim("tb", "docs")
        assert [(await transfer(a, "b"))["term"], (await transfer(b, "a"))["term"]] == [1, 2]
        late = msgspec.json.encode({"namespace": NAMESPACE, "hub": "b", "followed_term": 1})
        assert not (await b.services.forwarder.ask("a", "/v2/team/remove", late)).reason
        assert (await b.claim("tb", "docs"))["status"] == "claimed"

    with pair(tmp_path) as (a, b, _):
        asyncio.run(scenario(a, b))


def test_a_member_takes_over_from_a_dead_owner_with_the_claims_it_knows(tmp_path):
    """That is refused while the owner answers or cached leases may be valid. If the owner returns, neither grants."""

    async def scenario(a, b):
        _, back = connect(a, b)
        granted = await a.claim("ta", "src", agent="ana")
        await b.hears(a)
        follower = b.services.peer_feeds.follower("a")
        b.services.peer_feeds.get = lambda _: follower
        assert "a answers" in (await transfer(b, "b", from_dead=True))["detail"]
        back.closed = True
        assert (await transfer(b, "b", from_dead=True))["reason"] == "LEASE_LIVE"
        b.rig.clock.at += REVOCATION_SECONDS
        assert (await transfer(b, "b", from_dead=True))["claims"] == 1
        assert "a/ana" in (await b.claim("other", "src"))["detail"]
        assert (await b.claim("tb", "docs"))["epoch"] > granted["epoch"] + 1000
        await a.hears(b)
        await b.hears(a)
        for side in (a, b):
            assert (await side.claim("both", "x"))["reason"] == "CONTESTED"

    with pair(tmp_path) as (a, b, _):
        asyncio.run(scenario(a, b))

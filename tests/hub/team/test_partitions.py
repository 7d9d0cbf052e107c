"""Teams on a network that fails for minutes. A path never has two holders, and cached leases expire in time."""

import json
import os
import random
import signal
import sqlite3
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial

import msgspec
import pytest

from synapse_git.base.constants import HUB_AGENT, LEASE_CACHE_SECONDS, REVOCATION_SECONDS
from synapse_hub import hub_config
from tests.faults.scale import long_only, times
from tests.hub.team.hosts import PROMPTLY_S, Host, heard
from tests.hub.team.network import Network, Wired
from tests.support.waiting import until

ROUNDS = times(4, 25)
PATHS = ("src/a.py", "docs/guide.md")
LETTERS = times(4, 15)
HARMS = ("none", "unplugged", "lossy", "mute owner", "mute edge", "killed owner", "killed edge")
EXPECTED = {"", "SCOPE_CONFLICT", "OWNER_UNREACHABLE", "HUB_UNREACHABLE", "EXPIRED"}

pytestmark = long_only


def harm(net: Network, hosts: tuple[Host, ...], chance: random.Random) -> str:
    """Cause a random fault in the network or in a hub, or none. Return its description."""
    kind, victim = chance.choice(HARMS), chance.choice(hosts[1:])
    address = net.address(victim.name)
    match kind:
        case "unplugged":
            net.unplug(victim.name)
        case "lossy":
            net.drop("numgen random mod 100 < 30")
        case "mute owner":
            net.drop(f"ip saddr {net.address('a')} ip daddr {address} ip length > 80")
        case "mute edge":
            net.drop(f"ip saddr {address} ip length > 80")
        case "killed owner" | "killed edge":
            kill(hosts[0] if kind == "killed owner" else victim)
    return f"{kind} {victim.name}"


def kill(host: Host) -> None:
    """End its hub at once; the next command starts another."""
    if pid := host.hub_pid():
        os.kill(pid, signal.SIGKILL)


def heal(net: Network, hosts: tuple[Host, ...]) -> None:
    net.drop()
    for host in hosts:
        net.plug(host.name)


def reason(host: Host, *arguments: str) -> str:
    """Why the host's agent was refused, '' if it was not."""
    ended = host.synapse(*arguments, "--json", agent=host.name)
    assert ended.code in (0, 1, 3), ended.text
    return str(json.loads(ended.out).get("reason", ""))


def claim(host: Host, path: str, number: int) -> str:
    return reason(host, "claim", path, "-t", f"{host.name}{number}")


def released(host: Host, number: int) -> bool:
    return reason(host, "release", "-t", f"{host.name}{number}") in ("", "NOT_HELD")


def covered(host: Host, path: str) -> bool:
    """Return true if `check` allows the host's agent to commit ``path``. After `strict`, that needs its claim."""
    return host.synapse("check", path, agent=host.name).code == 0


def uncovered(host: Host, path: str) -> bool:
    return not covered(host, path)


def effects(host: Host) -> Counter[str]:
    """Count in the host's journal how often each task was granted and each idempotency key was answered."""
    with closing(sqlite3.connect(f"file:{host.state / 'journal.db'}?mode=ro", uri=True)) as connection:
        rows = connection.execute("SELECT body FROM events").fetchall()
    events = [json.loads(body) for (body,) in rows]
    granted = [event["claim"]["task_id"] for event in events if event["kind"] == "claim_granted"]
    return Counter([*granted, *(event["key"] for event in events if event["kind"] == "command_answered")])


def strict(hosts: tuple[Host, ...]) -> None:
    """Make the hosts refuse changes to unclaimed paths."""
    for host in hosts:
        host.done("git", "config", "synapse.guard.unclaimed", "refuse")


@pytest.mark.parametrize("wired", ["abc"], indirect=True)
@pytest.mark.real_deadlines
def test_inv_mh_1_one_path_has_one_holder_whatever_fails(wired: Wired) -> None:
    """Three hosts want a path while links and hubs fail. At most one may commit it, and no request runs twice."""
    net, hosts = wired
    strict(hosts)
    chance, told = random.Random(11), list[str]()
    with ThreadPoolExecutor(3) as pool:
        for number in range(ROUNDS):
            path = chance.choice(PATHS)
            asked = [pool.submit(claim, host, path, number) for host in hosts]
            time.sleep(chance.uniform(0, 0.4))
            told.append(harm(net, hosts, chance))
            reasons = [one.result() for one in asked]
            assert set(reasons) <= EXPECTED and reasons.count("") <= 1, (told, reasons)
            assert sum([covered(host, path) for host in hosts]) <= 1, told
            heal(net, hosts)
            for host in hosts:
                until(partial(released, host, number), 40)
            for host in hosts:
                until(partial(uncovered, host, path), 40)
    done = effects(hosts[0])
    assert done and max(done.values()) == 1, done


@pytest.mark.real_deadlines
def test_inv_mh_2_a_cached_lease_lasts_a_minute_and_no_longer(wired: Wired) -> None:
    """The unplugged holder may commit for that minute. An agent that revoked its claim gets the path only later."""
    net, (a, b) = wired
    strict(wired.hosts)
    before = time.monotonic()
    assert claim(b, "src/a.py", 1) == ""
    after = time.monotonic()
    net.unplug("b")
    forced = ("release", "-t", "b1", "--force", "--reason", "urgent")
    assert reason(a, *forced) == ""
    asked = revoked = time.monotonic()
    # A busy machine delays the answers. So compare each answer with the moment that a delay cannot make wrong.
    while reason(a, "claim", "src/a.py", "-t", "mine") == "SCOPE_CONFLICT":
        assert asked < revoked + REVOCATION_SECONDS + 5
        checked = time.monotonic()
        if covered(b, "src/a.py"):
            assert checked - after < LEASE_CACHE_SECONDS
        else:
            assert time.monotonic() - before > LEASE_CACHE_SECONDS - 3
        time.sleep(0.25)  # polling without a pause would take a core for the whole minute
        asked = time.monotonic()
    assert uncovered(b, "src/a.py")
    assert time.monotonic() - before > LEASE_CACHE_SECONDS - 3
    net.plug("b")
    until(lambda: claim(b, "src", 2) == "SCOPE_CONFLICT", PROMPTLY_S)
    assert b.commit("src/a.py", "b").code == 1


@pytest.mark.real_deadlines
def test_inv_dg_1_messages_arrive_once_and_in_order_despite_faults(wired: Wired) -> None:
    """The owner has no address for the member, so the member must fetch its messages."""
    net, (a, b) = wired
    forget_address(a, "b")
    chance = random.Random(3)
    for number in range(LETTERS):
        harm(net, wired.hosts, chance)
        sent = a.synapse("send", "--to", "b/b", f"letter {number}", agent="a")
        assert sent.code == 0, sent.text
        time.sleep(chance.uniform(0, 1))
        heal(net, wired.hosts)
    until(partial(has_all, b), 90)


def forget_address(host: Host, peer: str) -> None:
    """Have its hub know the peer as one that does not listen."""
    file = hub_config.read(str(host.state))
    assert file is not None
    peers = {**file.peers, peer: msgspec.structs.replace(file.peers[peer], url="", certificate="")}
    hub_config.write(str(host.state), msgspec.structs.replace(file, peers=peers))
    heard(host)


def has_all(host: Host) -> bool:
    """Return true once all messages are in the agent's inbox. Assert that they are in order and not duplicated."""
    waiting = host.synapse("inbox", "--json", agent=host.name).json()["messages"]
    bodies = [one["body"] for one in waiting if one["to"] and one["sender"] != HUB_AGENT]
    assert bodies == sorted(set(bodies), key=lambda body: int(body.split()[1])), bodies
    return len(bodies) == LETTERS

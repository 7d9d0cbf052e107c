"""Three hub processes. The two members reach the owner through proxies that cut, delay or lose traffic."""

import random
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.faults.scale import times
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, join, origin, start_team
from tests.hub.team.proxy import Proxy
from tests.support.box import Box
from tests.support.waiting import until

ROUNDS = times(8, 400)
PATHS = ("src/a.py", "docs/guide.md")


class Three(NamedTuple):
    """The hosts, with the owner first, and each member's proxy to the owner."""

    hosts: tuple[Host, ...]
    ways: tuple[Proxy, ...]


@pytest.fixture
def three(box: Box, tmp_path: Path) -> Iterator[Three]:
    upstream = origin(box)
    with ExitStack() as stack:
        hosts = tuple(stack.enter_context(Host(tmp_path, name)) for name in "abc")
        hosts[0].clone(upstream)
        ways = []
        for host in hosts[1:]:
            host.clone(upstream)
            url, token = start_team(hosts[0])
            ways.append(stack.enter_context(Proxy(int(url.rpartition(":")[2]))))
            joined = join(host, f"https://127.0.0.1:{ways[-1].port}", token)
            assert joined.code == 0, joined.text
        yield Three(hosts, tuple(ways))


def claim(host: Host, path: str, number: int) -> dict[str, Any]:
    body = {"task_id": f"{host.name}{number}", "agent": host.name, "namespace": NAMESPACE, "paths": [path]}
    return host.ask("/v2/claim", body, key=f"claim-{number}")


def released(host: Host, number: int) -> bool:
    """Release the claim of the host's agent. Return true if it no longer holds that claim."""
    body = {"task_id": f"{host.name}{number}", "agent": host.name, "namespace": NAMESPACE}
    return bool(host.ask("/v2/release", body, key=f"release-{number}").get("reason", "NOT_HELD") == "NOT_HELD")


def may_commit(host: Host, path: str) -> bool:
    """Return true if the host's agent may commit ``path`` under a policy that requires a claim."""
    policy = {"unclaimed": "refuse"}
    body = {"agent": host.name, "namespace": NAMESPACE, "worktree": "", "paths": [path], "action": "commit"}
    return bool(host.ask("/v2/guard", {**body, "policy": policy}, key="").get("verdict") == "allow")


def may_not_commit(host: Host, path: str) -> bool:
    return not may_commit(host, path)


def harm(way: Proxy, chance: random.Random) -> None:
    """Give the proxy a random fault, or none."""
    heal(way)
    kind = chance.randrange(5)
    if kind == 0:
        way.closed = True
        way.cut()
    elif kind == 1:
        way.swallow = chance.choice((1, 2))
    elif kind == 2:
        way.cut()
    elif kind == 3:
        way.delay_s = 0.05


def heal(way: Proxy) -> None:
    way.closed, way.swallow, way.delay_s = False, 0, 0.0


def test_inv_mh_2_one_path_has_one_holder_despite_network_faults(three: Three) -> None:
    """In each round all three claim the path at once. At most one gets it, and at most one may commit it."""
    chance = random.Random(7)
    last = 0
    with ThreadPoolExecutor(3) as pool:
        for number in range(ROUNDS):
            path = chance.choice(PATHS)
            for way in three.ways:
                harm(way, chance)
            asked = [pool.submit(claim, host, path, number) for host in three.hosts]
            answers = [one.result() for one in asked]
            epochs = [answer["epoch"] for answer in answers if "epoch" in answer]
            assert len(epochs) <= 1 and min(epochs, default=last + 1) > last, answers
            last = max([last, *epochs])
            refused = [answer["reason"] for answer in answers if "reason" in answer]
            assert set(refused) <= {"SCOPE_CONFLICT", "OWNER_UNREACHABLE"}, answers
            assert sum(may_commit(host, path) for host in three.hosts) <= 1
            for way in three.ways:
                heal(way)
            for host in three.hosts:
                until(partial(released, host, number), PROMPTLY_S)
            for host in three.hosts:
                until(partial(may_not_commit, host, path), PROMPTLY_S)


def test_members_exchange_messages_through_the_owner(three: Three) -> None:
    """The members do not know each other, so this fails without the owner. A message to a local agent still works."""
    a, b, c = three.hosts
    c.done("synapse-git", "send", "--to", "b/ben", "may I", agent="cy")
    until(lambda: "c/cy to you: may I" in b.synapse("inbox", agent="ben").out, PROMPTLY_S)
    b.done("synapse-git", "send", "--to", "c/cy", "you may", agent="ben")
    until(lambda: "b/ben to you: you may" in c.synapse("inbox", agent="cy").out, PROMPTLY_S)
    c.done("synapse-git", "-C", c.init("elsewhere"), "claim", "x", agent="crew/dan")
    c.done("synapse-git", "send", "--to", "crew/dan", "here", agent="cy")
    a.stop_hub()
    c.done("synapse-git", "send", "--to", "crew/dan", "still here", agent="cy")
    assert c.synapse("inbox", agent="crew/dan").out.count("cy to you: ") == 2
    assert c.synapse("send", "--to", "b/ben", "and now", agent="cy").code == 3

"""Fixtures that set up a team of hubs."""

from collections.abc import Iterator
from contextlib import ExitStack
from functools import cache
from pathlib import Path

import pytest

from tests.hub.team import network
from tests.hub.team.hosts import Host, join, origin, pair, start_team
from tests.hub.team.network import Network, Wired
from tests.support.box import Box
from tests.support.waiting import settle

missing = cache(network.missing)


@pytest.fixture
def team(box: Box, tmp_path: Path) -> Iterator[tuple[Host, Host]]:
    """A new team of two hosts, the owner and a member. See `pair`."""
    with pair(box, tmp_path) as hosts:
        yield hosts


@pytest.fixture(scope="module")
def running(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Host, Host]]:
    """The team behind `shared`, which runs for a whole test module."""
    root = tmp_path_factory.mktemp("shared")
    with Box(root) as box, pair(box, root) as hosts:
        yield hosts


@pytest.fixture
def shared(running: tuple[Host, Host]) -> Iterator[tuple[Host, Host]]:
    """Like `team`, but one team serves the whole module. For tests that only claim, commit and send messages."""
    yield running
    for host in running:
        host.clear()
    # The next test must not find these claims in the member's cache.
    settle(*running)


@pytest.fixture
def wired(box: Box, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Wired]:
    """A team on a `Network` that the test controls. Each host listens for the others.

    Host a owns the namespace, and host b is a member. A test can name other hosts in the fixture's parameter.
    """
    if why := missing():
        pytest.skip(why)
    upstream = origin(box)
    with ExitStack() as stack:
        net = stack.enter_context(Network())
        hosts = [stack.enter_context(net.host(tmp_path, name)) for name in getattr(request, "param", "ab")]
        for host in hosts:
            host.clone(upstream)
        for host in hosts[1:]:
            joined = join(host, *start_team(hosts[0], at=net.address("a")), "--listen", f"{net.address(host.name)}:0")
            assert joined.code == 0, joined.text
        yield Wired(net, tuple(hosts))

"""Two hubs whose clocks differ, are set, or jump as after a sleep.

The tests check which requests the owner accepts, and how long a cached lease stays valid.
"""

import os
import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest

from synapse_git.base.constants import LEASE_CACHE_SECONDS, REVOCATION_SECONDS
from tests.faults.scale import LONG, long_only
from tests.hub.team.clocks import Clock, library
from tests.hub.team.hosts import PROMPTLY_S, Host, join, origin, start_team
from tests.hub.team.proxy import Proxy
from tests.support.box import Box
from tests.support.waiting import until

HOUR = 3600.0

pytestmark = pytest.mark.skipif(not library(), reason="libfaketime is not installed")


class Timed(NamedTuple):
    """The owner a, the member b, the proxy ``way`` between them, and the clocks of a (``owners``) and b (``edges``)."""

    a: Host
    b: Host
    way: Proxy
    owners: Clock
    edges: Clock


@pytest.fixture(params=["wall"])
def timed(box: Box, tmp_path: Path, request: pytest.FixtureRequest) -> Iterator[Timed]:
    """A team whose owner seems to have started a minute ago.

    The parameter "every" fakes all clocks, not only the wall clock.
    """
    every = request.param == "every"
    upstream = origin(box)
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        with Clock(a, ahead_s=-60.0, every=every) as owners, Clock(b, ahead_s=-60.0, every=every) as edges:
            a.clone(upstream)
            b.clone(upstream)
            url, token = start_team(a)
            # Set the clocks before the feed opens. Data that the feed brings across a clock step would count as a
            # minute old.
            owners.set(0.0)
            edges.set(0.0)
            with Proxy(int(url.rpartition(":")[2])) as way:
                joined = join(b, f"https://127.0.0.1:{way.port}", token)
                assert joined.code == 0, joined.text
                for host in (a, b):
                    host.done("git", "config", "synapse.guard.unclaimed", "refuse")
                yield Timed(a, b, way, owners, edges)


def reason(host: Host, *arguments: str) -> str:
    """Why the host's agent was refused, '' if it was not."""
    result = host.synapse(*arguments, "--json", agent=host.name)
    if result.code:
        print(host.name, arguments, result.text)  # pytest shows this if the test fails
    return str(result.json().get("reason", ""))


def covered(host: Host, path: str = "src/a.py") -> bool:
    """Return true if the host's agent may commit ``path``. Here that requires a claim on it."""
    return host.synapse("check", path, agent=host.name).code == 0


def test_inv_ck_2_requests_from_a_skewed_clock_are_refused_with_an_explanation(timed: Timed) -> None:
    """Five seconds behind is accepted. Five seconds ahead, or an hour either way, is refused without effect."""
    for ahead_s in (5.0, HOUR, -HOUR) if LONG else (5.0,):
        timed.edges.set(ahead_s)
        refused = timed.b.synapse("claim", "src", agent="b")
        assert refused.code == 1 and "EXPIRED" in refused.text and "timedatectl" in refused.text, refused.text
        assert "the clock of b is" in refused.text and ("ahead of that of a" in refused.text) is (ahead_s > 0)
        assert timed.a.synapse("status", "--json").json()["claims"] == []
    timed.edges.set(-5.0)
    # The owner refuses what is dated before it began to listen, which may be less than five seconds ago.
    until(lambda: reason(timed.b, "claim", "src", "-t", "late") == "", 5.0 + PROMPTLY_S)
    assert reason(timed.a, "claim", "src") == "SCOPE_CONFLICT"


@long_only
def test_inv_mh_2_setting_the_clock_does_not_extend_a_cached_lease(timed: Timed) -> None:
    """A wall clock set far enough ahead ends the lease. If it is set back, the lease expires by the other clock."""
    a, b, way, _, edges = timed
    assert reason(b, "claim", "src", "-t", "login") == ""
    asked = time.monotonic()
    way.closed = True
    way.cut()
    assert covered(b)
    for ahead_s in (LEASE_CACHE_SECONDS + 1, HOUR):
        edges.set(ahead_s)
        assert not covered(b)
    for ahead_s in (-5.0, -HOUR):
        edges.set(ahead_s)
        assert covered(b)
    assert reason(a, "claim", "src") == "SCOPE_CONFLICT"
    until(lambda: not covered(b), LEASE_CACHE_SECONDS + 3)
    assert time.monotonic() - asked > LEASE_CACHE_SECONDS - 5


@long_only
def test_inv_ck_2_setting_the_owners_clock_neither_ends_nor_extends_a_lease(timed: Timed) -> None:
    """While the skew is too large, a member with the right time is refused with EXPIRED. Its claim stays valid."""
    a, b, _, owners, edges = timed
    assert reason(b, "claim", "src", "-t", "login") == ""
    for ahead_s in (5.0, HOUR, -5.0, -HOUR):
        owners.set(ahead_s)
        assert reason(a, "claim", "src") == "SCOPE_CONFLICT"
        assert covered(b)
        assert reason(b, "claim", "docs", "-t", "docs") == ("" if ahead_s == 5.0 else "EXPIRED"), ahead_s
    # Both clocks are now set back. The owner must still refuse, or requests signed in that hour could be replayed.
    edges.set(-HOUR)
    assert reason(b, "renew", "-t", "login") == "EXPIRED"
    owners.set(0.0)
    edges.set(0.0)
    assert reason(b, "renew", "-t", "login") == ""


@long_only
def test_inv_ck_2_an_owner_started_on_a_wrong_clock_advises_a_restart(timed: Timed) -> None:
    """Its clock was an hour ahead at its start, and was then corrected. After the restart it accepts requests."""
    _, b, _, owners, _ = timed
    owners.set(HOUR)
    owners.restart()
    # It answers on its socket before it listens to others, and only then takes note of the time.
    until(lambda: reason(b, "claim", "src") == "EXPIRED", PROMPTLY_S)
    owners.set(0.0)
    assert reason(b, "claim", "src") == "EXPIRED"
    assert "synapse-git hub restart" in b.synapse("claim", "src", agent="b").text
    owners.restart()
    until(lambda: reason(b, "claim", "src", "-t", "login") == "", PROMPTLY_S)


@long_only
@pytest.mark.parametrize("timed", ["every"], indirect=True)
def test_inv_mh_2_sleeping_does_not_extend_a_cached_lease(timed: Timed) -> None:
    """Both sleep until shortly before the lease expires, until it expires, and until the revoked path is free."""
    a, b, way, owners, edges = timed
    assert reason(b, "claim", "src", "-t", "login") == ""
    way.closed = True
    way.cut()
    assert reason(a, "release", "-t", "login", "--force", "--reason", "urgent") == ""
    for slept_s, holds in ((LEASE_CACHE_SECONDS - 15, True), (LEASE_CACHE_SECONDS, False)):
        owners.set(slept_s)
        edges.set(slept_s)
        assert covered(b) is holds
        assert reason(a, "claim", "src", "-t", "mine") == "SCOPE_CONFLICT" or not holds
    owners.set(REVOCATION_SECONDS)
    edges.set(REVOCATION_SECONDS)
    assert reason(a, "claim", "src", "-t", "mine") == "" and covered(a)
    way.closed = False
    until(lambda: reason(b, "claim", "src") == "SCOPE_CONFLICT", PROMPTLY_S)
    assert not covered(b)


@long_only
def test_inv_mh_2_a_suspended_member_does_not_use_an_expired_lease_on_resuming(timed: Timed) -> None:
    """The hub gets SIGSTOP for longer than a cached lease lasts. Even a check that arrived meanwhile is refused."""
    a, b, *_ = timed
    assert reason(b, "claim", "src", "-t", "login") == ""
    stopped = b.hub_pid()
    os.kill(stopped, signal.SIGSTOP)
    assert reason(a, "release", "-t", "login", "--force", "--reason", "urgent") == ""
    until(lambda: reason(a, "claim", "src", "-t", "mine") == "", REVOCATION_SECONDS + 5)
    with ThreadPoolExecutor(1) as pool:
        asked = pool.submit(covered, b)
        time.sleep(0.5)
        os.kill(stopped, signal.SIGCONT)
        assert asked.result() is False
    assert b.commit("src/a.py", "b").code == 1


@long_only
def test_inv_mh_2_a_lease_expires_while_the_owner_is_suspended(timed: Timed) -> None:
    """The holder can no longer commit, though no notice came. On resuming, the owner grants the path again."""
    a, b, *_ = timed
    asked = time.monotonic()
    assert reason(b, "claim", "src", "-t", "login", "--ttl", "30s") == ""
    stopped = a.hub_pid()
    os.kill(stopped, signal.SIGSTOP)
    assert covered(b)
    until(lambda: not covered(b), 34)
    assert time.monotonic() - asked > 28
    os.kill(stopped, signal.SIGCONT)
    assert reason(a, "claim", "src", "-t", "mine") == ""
    assert not covered(b)

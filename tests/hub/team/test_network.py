"""Hubs whose links go down and whose packets get lost. The kernel causes these faults, not a proxy."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.faults.scale import long_only
from tests.hub.team.hosts import PROMPTLY_S, Host
from tests.hub.team.network import Wired
from tests.support.waiting import until


def established(host: Host) -> list[str]:
    """Return the local ports of the host's established TCP connections."""
    rows = [row.split() for row in host.done("cat", "/proc/self/net/tcp").splitlines()[1:]]
    return [str(int(row[1].rpartition(":")[2], 16)) for row in rows if row[3] == "01"]


@long_only
@pytest.mark.real_deadlines
def test_inv_mh_2_an_unplugged_member_commits_only_under_a_cached_lease(wired: Wired) -> None:
    """Meanwhile the owner still grants to its own agents. Once the link is back, the member sees their claims."""
    net, (a, b) = wired
    b.done("git", "config", "synapse.guard.ownerDown", "refuse")
    assert b.synapse("claim", "src/a.py", "-t", "login", agent="ben").code == 0
    net.unplug("b")
    assert b.commit("src/a.py", "ben").code == 0
    refused = b.commit("docs/guide.md", "ben")
    assert refused.code == 1, refused.text
    b.done("git", "reset", "-q", "--hard")
    assert a.synapse("claim", "docs", "-t", "mine", agent="ana").code == 0
    assert a.synapse("claim", "src", "--json", agent="ana").json()["conflicts"][0]["owner"] == "b/ben"
    net.plug("b")
    until(lambda: b.synapse("claim", "docs", "--json", agent="ben").json()["reason"] == "SCOPE_CONFLICT", PROMPTLY_S)
    assert b.synapse("renew", "-t", "login", agent="ben").code == 0


@long_only
@pytest.mark.real_deadlines
def test_silently_dropped_connections_fail_at_most_one_request(wired: Wired) -> None:
    """This happens when a firewall forgets them. The next request uses a new connection."""
    net, (_, b) = wired
    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(lambda name: b.synapse("claim", name, "-t", name, agent="ben").code == 0, "wxyz"))
    ports = ", ".join(established(b))
    assert ports.count(",") >= 2
    net.drop(f"tcp sport {{ {ports} }}", f"tcp dport {{ {ports} }}")
    lost = b.synapse("claim", "docs", "-t", "docs", "--json", agent="ben")
    assert lost.code in (0, 3), lost.text
    assert b.synapse("claim", "docs", "-t", "docs", agent="ben").code == 0

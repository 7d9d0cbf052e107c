"""What `team init` asks, where it listens, and which address it prints."""

import re
import socket

import pytest

from tests.cli.admin.team.terminal import typed_into
from tests.hub.team import network
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, edits_of, free_port, invite, join, pair
from tests.support.waiting import until

pytestmark = pytest.mark.hub

INIT = ("team", "init", NAMESPACE, "--listen", "127.0.0.1:0")


def on_a_terminal(box, typed, *options):
    """Run `team init` on a terminal, enter ``typed``, and return the exit status."""
    box.done("synapse-git", "hub", "start")
    return typed_into(box, [*INIT, *options], typed).code


@pytest.mark.parametrize(
    ("typed", "options", "edits"), [(b"\n", [], "warn"), (b"what\nLock\n", [], "lock"), (b"\n", ["--json"], "lock")]
)
def test_only_a_new_team_asks_whether_edits_warn_or_lock(box, typed, options, edits):
    assert on_a_terminal(box, typed, *options) == 0
    assert edits_of(box) == edits
    assert on_a_terminal(box, b"\x04") == 0
    assert edits_of(box) == edits


def test_without_an_answer_no_team_is_started(box):
    assert on_a_terminal(box, b"\x04") == 2
    assert "in no team" in box.synapse("team", "status").out


@pytest.mark.parametrize("name", ["ana's api", "-api"])
def test_without_a_terminal_edits_lock_and_status_says_how_to_switch(box, name):
    started = box.done("synapse-git", "team", "init", "--listen", "127.0.0.1:0", "--", name)
    assert "Agents' edits lock" in started and "hub install-service" in started and "only through a tunnel" in started
    box.done("sh", "-c", re.search("To invite several: (.*)", started)[1])
    box.done("sh", "-c", re.search("To warn instead: (.*)", box.synapse("team", "status").out)[1])
    assert edits_of(box) == "warn"


def test_members_keep_their_claims_when_the_listen_address_changes(box, tmp_path):
    with pair(box, tmp_path) as (a, b):
        b.done("synapse-git", "claim", "src", agent="ben")
        until(lambda: "b: connected" in a.synapse("team", "status").out, PROMPTLY_S)
        with socket.create_server(("127.0.0.1", 0)) as taken:
            before = invite(a)[0]
            refused = a.synapse(*INIT, "--edits", "warn", "--listen", f"127.0.0.1:{taken.getsockname()[1]}")
            assert "cannot listen at" in refused.err and edits_of(a) == "lock"
            assert a.synapse("team", "status", "--json").json()["shut"] == "" and invite(a)[0] == before

        place = f"127.0.0.1:{free_port()}"
        a.done("synapse-git", *INIT, "--listen", place)
        until(lambda: place in (b.state / "hub.toml").read_text(), PROMPTLY_S)
        b.done("synapse-git", "renew", agent="ben")

        b.stop_hub()
        assert "must join again" in a.synapse(*INIT, "--listen", f"127.0.0.1:{free_port()}").err
        assert b.synapse("claim", "docs", agent="ben").code == 3
        assert join(b, *invite(a)).code == 0
        until(lambda: b.synapse("renew", agent="ben").code == 0, PROMPTLY_S)


def test_by_default_it_listens_on_all_interfaces_and_prints_a_reachable_address(tmp_path):
    """The hosts run in network namespaces that have no route to the outside."""
    if why := network.missing():
        pytest.skip(why)
    with network.Network() as net, net.host(tmp_path, "a") as a, net.host(tmp_path, "b") as b:
        started = a.done("synapse-git", "team", "init", NAMESPACE)
        url, token = re.search(r"team join (\S+)\n.*one machine: (\S+)", started).groups()
        assert "on all interfaces" in started and url.startswith(f"https://{net.address('a')}:")
        a.done("synapse-git", *INIT)
        assert join(b, url, token).code == 3
        a.done("synapse-git", *INIT, "--listen", "0.0.0.0:0")
        assert join(b, url, token).code == 0

"""Teams that include release 0.5.0, which has neither the setting `edits` nor invitations.

The tests run that release's real code.
"""

import pytest

from synapse_git import __version__
from tests.faults.scale import variants
from tests.hub.team.hosts import NAMESPACE, PROMPTLY_S, Host, edits_of, invite, join, origin, start_team, switch
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.releases import Installation
from tests.support.waiting import until

pytestmark = pytest.mark.hub


def install_old_release(host):
    program = Installation(host.home / "program", "324ec93")
    program.activate(host)
    return program


def upgrade(host, program):
    host.stop_hub()
    program.upgrade()
    assert host.synapse("team", "status", "--json").json()["version"] == __version__


@pytest.fixture
def hosts(tmp_path):
    with Host(tmp_path, "a") as a, Host(tmp_path, "b") as b:
        yield a, b


@pytest.mark.parametrize("first", variants(["owner", "member"], short=["owner"]))
def test_a_team_keeps_its_claims_and_its_locking_through_the_upgrade(box, hosts, first):
    a, b = hosts
    upstream, programs = origin(box), {}
    for host in hosts:
        programs[host] = install_old_release(host)
        host.clone(upstream)
        host.done("synapse-git", "agents", "install", "claude", "--user")
    assert join(b, *start_team(a)).code == 0
    for host in hosts:
        host.done("synapse-git", "claim", f"src/{host.name}.py", "-t", host.name, agent="ana")
    settings = [(host.state / "hub.toml").read_text() for host in hosts]

    for upgraded in (a, b) if first == "owner" else (b, a):
        upgrade(upgraded, programs[upgraded])
        until(lambda: b.synapse("renew", "-t", "b", agent="ana").code == 0, PROMPTLY_S)
        for host, other in ((a, b), (b, a)):
            assert "SCOPE_CONFLICT" in host.commit(f"src/{other.name}.py", "ben").text
            host.done("git", "reset", "-q", "--hard")

    assert [(host.state / "hub.toml").read_text() for host in hosts] == settings
    SimulatedAgent.started(b).write("docs/guide.md")
    assert "SCOPE_CONFLICT" in SimulatedAgent.started(a).write("docs/guide.md", check=False).reason


def test_an_old_member_joins_by_invitation_and_learns_edits_when_it_is_upgraded(hosts):
    a, b = hosts
    program = install_old_release(b)
    start_team(a, "--edits", "warn")
    assert join(b, *invite(a, "--uses", "2"), "--listen", "127.0.0.1:0").code == 0
    assert "can only lock" in a.synapse("team", "transfer", NAMESPACE, "b").err
    upgrade(b, program)
    until(lambda: edits_of(b) == "warn", PROMPTLY_S)


def test_an_old_owner_admits_a_namesake_and_can_transfer_the_team_to_it(hosts):
    a, b = hosts
    install_old_release(a)
    url, token = start_team(a)
    b.env["USER"] = "a"
    name = b.synapse("team", "join", url, "--listen", "127.0.0.1:0", "--json", stdin=token.encode()).json()["id"]
    assert name.startswith("a-")
    a.done("synapse-git", "team", "transfer", NAMESPACE, name)
    assert edits_of(b) == ""
    switch(b, "lock")
    b.done("synapse-git", "team", "transfer", NAMESPACE, "a")

"""Invitation tokens: which machines they admit, how often, and for how long."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from synapse_git.protocol.tokens import read_token
from synapse_hub.peers.invitations import FILE, Invitations, OpenInvitation
from tests.hub.team.hosts import NAMESPACE, Host, invite, join, start_team

pytestmark = pytest.mark.hub


@pytest.fixture
def hosts(tmp_path):
    """An owner, and three machines that have not joined."""
    with ExitStack() as stack:
        made = [stack.enter_context(Host(tmp_path, name)) for name in "abcd"]
        start_team(made[0])
        yield made


def test_a_token_and_its_count_survive_a_restart(hosts):
    a, b, c, d = hosts
    invitation = invite(a, "--uses", "2", "--ttl", "1w")
    assert join(b, *invitation).code == 0
    assert join(b, *invitation).code == 0, "joining again is no further use"
    a.stop_hub()
    a.done("synapse-git", "hub", "start")
    assert join(c, *invitation).code == 0
    assert "used up" in join(d, *invitation).err


def test_machines_that_join_at_once_do_not_exceed_the_uses(hosts):
    a, *others = hosts
    invitation = invite(a, "--uses", "2")
    for host in others:
        host.done("synapse-git", "hub", "start")
    with ThreadPoolExecutor() as pool:
        assert sorted(pool.map(lambda host: join(host, *invitation).code, others)) == [0, 0, 1]


def test_revoking_ends_all_tokens_of_one_team_and_keeps_its_members(hosts):
    a, b, c, _ = hosts
    invitation = invite(a, "--uses", "3")
    assert join(b, *invitation).code == 0
    other = a.synapse("team", "init", "acme/web", "--json").json()
    assert "name the team" in a.synapse("team", "invite", "--revoke").err
    assert "Type the command on a" in b.synapse("team", "invite").err
    assert f"Revoked 2 invitations to {NAMESPACE}" in a.synapse("team", "invite", NAMESPACE, "--revoke").out
    assert "revoked" in join(c, *invitation).err
    assert join(c, other["url"], other["token"]).code == 0
    assert "Its members: b" in a.synapse("team", "status").out


def test_a_removed_machine_cannot_return_with_its_token(hosts):
    a, b, c, _ = hosts
    used, unused = invite(a, "--uses", "3"), invite(a)
    assert join(b, *used).code == 0
    assert "is revoked" in a.synapse("team", "remove", NAMESPACE, "b").out
    assert join(b, *used).code == 1
    assert join(c, *unused).code == 0


def test_a_token_does_not_revive_when_its_team_comes_back(hosts):
    a, b, c, _ = hosts
    invitation = invite(a)
    a.done("synapse-git", "team", "leave")
    start_team(a)
    assert join(c, *invitation).code == 1
    invitation = invite(a, "--uses", "2")
    assert join(b, *invitation, "--listen", "127.0.0.1:0").code == 0
    a.done("synapse-git", "team", "transfer", NAMESPACE, "b")
    b.done("synapse-git", "team", "transfer", NAMESPACE, "a")
    assert join(c, *invitation).code == 1


def test_limits_are_checked_by_the_command_and_by_the_hub(hosts):
    a, b, *_ = hosts
    for options in (["--ttl", "8d"], ["--ttl", "0"], ["--uses", "0"], ["--revoke", "--uses", "2"]):
        assert a.synapse("team", "invite", *options).code == 2
    refused = a.ask("/v2/team/invite", {"namespace": NAMESPACE, "valid_s": 1e9}, key="k")
    assert refused["reason"] == "INVALID_REQUEST"
    assert "no team called other" in a.synapse("team", "invite", "other").err
    assert "in no team" in b.synapse("team", "invite").err
    assert "within 7 d" in a.synapse("team", "invite", "--ttl", "1w").out
    assert "expired" in join(b, *invite(a, "--ttl", "1ms")).err


def test_the_file_is_private_and_holds_no_secret(tmp_path):
    token = Invitations(str(tmp_path), None, lambda: 0).issue(OpenInvitation(NAMESPACE, 0, 600, 1), b"certificate")
    _, secret = read_token(token)
    stored = (tmp_path / FILE).read_text()
    assert token[-16:] not in stored and secret.hex() not in stored
    assert (tmp_path / FILE).stat().st_mode & 0o77 == 0
    assert Invitations(str(tmp_path), None, lambda: 599).find(secret)
    assert not Invitations(str(tmp_path), None, lambda: 600).find(secret)


def test_a_damaged_file_is_replaced_and_a_newer_one_is_left_alone(hosts):
    a, b, *_ = hosts
    file = a.state / FILE
    file.write_text('{"format": 2}')
    assert "newer synapse-git" in a.synapse("team", "invite").err
    assert json.loads(file.read_text()) == {"format": 2}
    file.write_bytes(b"\xff{")
    assert join(b, *invite(a)).code == 0

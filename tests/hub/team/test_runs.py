"""`run` on a team's member."""

from tests.faults.scale import long_only
from tests.hub.team.hosts import Host, join, origin, pair, start_team
from tests.support.releases import Installation


@long_only
def test_an_older_owner_refuses_a_run_with_upgrade_advice_but_grants_claims(box, tmp_path):
    with Host(tmp_path, "old") as owner, Host(tmp_path, "new") as member:
        Installation(tmp_path / "program", "9a4b012").activate(owner)
        upstream = origin(box)
        owner.clone(upstream)
        member.clone(upstream)
        assert join(member, *start_team(owner)).code == 0

        refused = member.synapse("run", "src", "--", "echo", "ran")
        assert refused.code and not refused.out and "Upgrade synapse-git" in refused.err
        member.done("synapse-git", "claim", "--shared", "src", "-t", "login")
        assert "login" in member.done("synapse-git", "status")


@long_only
def test_a_run_is_stopped_before_its_lease_ends_if_the_owner_is_frozen(box, tmp_path):
    with pair(box, tmp_path) as (owner, member):
        hub = str(owner.hub_pid())
        try:
            # Without the stop, the command would print when the lease is over.
            command = f"kill -STOP {hub}; sleep 30; echo late"
            ended = member.synapse("run", "--ttl", "30", "src", "--", "sh", "-c", command)
        finally:
            box.done("kill", "-CONT", hub)
        assert (ended.code, ended.out) == (1, "") and "NOT_HELD" in ended.err

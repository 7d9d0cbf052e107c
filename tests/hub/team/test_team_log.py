"""In a team, `log` says who held a file: on the owner for everybody, and on a member for that machine."""

from tests.hub.team.hosts import NAMESPACE, invite, join
from tests.simulated_agent.agent import SimulatedAgent
from tests.support.waiting import settle


def log(host, *options):
    settle(host)
    return host.done("synapse-git", "log", *options)


def test_both_machines_log_a_members_claim_and_each_released_path(shared):
    owner, member = shared
    member.done("synapse-git", "claim", "src/a.py", "src/b.py", "-t", "pair", agent="ben")
    member.done("synapse-git", "release", "src/a.py", agent="ben")
    member.done("synapse-git", "release", "-t", "pair", agent="ben")
    for host, name in ((owner, "b/ben"), (member, "ben")):
        logged = log(host)
        assert f"  {name} claimed src/a.py, src/b.py (task pair" in logged
        assert f"  {name} released src/a.py" in logged
        assert f"  {name} released src/b.py (task pair)" in logged


def test_a_member_logs_its_refusals_and_the_holder_is_told_once(shared):
    owner, member = shared
    owner.done("synapse-git", "claim", "src/a.py", "-t", "login", agent="ana")
    assert member.synapse("check", "src/a.py", agent="cy").code == 1
    assert "cy was refused" not in log(member)

    assert member.commit("src/a.py", "cy").code == 1
    settle(member, owner)
    assert owner.done("synapse-git", "inbox", agent="ana").count("was refused") == 1
    assert member.synapse("claim", "src/a.py", agent="cy").code == 1
    member.done("git", "reset", "-q", "--hard")
    assert SimulatedAgent.started(member).write("src/a.py", check=False).reason
    logged = log(member)
    assert "cy was refused a change (commit) of src/a.py, held by a/ana (task login)" in logged
    assert "cy was refused src/a.py (SCOPE_CONFLICT), held by a/ana (task login)" in logged
    assert logged.count("claude-1 was refused") == 1


def test_the_owner_logs_joins_departures_and_removals(team):
    owner, member = team
    member.done("synapse-git", "team", "leave")
    assert join(member, *invite(owner)).code == 0
    owner.done("synapse-git", "team", "remove", NAMESPACE, "b")
    changes = [line.partition("the machine b ")[2] for line in log(owner).splitlines() if "the machine b " in line]
    verbs = ("joined", "left", "joined", "was removed from")
    assert changes == [f"{verb} the team {NAMESPACE}" for verb in verbs]


def test_a_member_logs_that_its_claim_was_taken_away(shared):
    owner, member = shared
    member.done("synapse-git", "claim", "src/a.py", "-t", "login", agent="ben")
    owner.done("synapse-git", "release", "-t", "login", "--force", "--reason", "trailer is due")
    (line,) = [line for line in log(member).splitlines() if "trailer is due" in line]
    assert "to ben" in line and "src/a.py" in line
    logged = log(owner)
    assert logged.count("trailer is due") == 1 and "ben released src/a.py (task login)" not in logged

"""Lockable files across an upgrade from 0.19.0, and in a team in which one machine runs that release's real code."""

from contextlib import ExitStack

import pytest

from synapse_git.views import claim_alerts
from tests.hub.team.hosts import Host, heard, join, origin, start_team
from tests.support.hooking import refused
from tests.support.releases import Installation
from tests.support.waiting import settle, until

BEFORE_TAKEOVERS = "256785f"  # 0.19.0
PATIENCE_S = 90
GALLERY = """
echo '*.png lockable' >.gitattributes
for name in boat dock gull mast; do printf '\\0%s' $name >$name.png; done
git add -A; git commit -qm gallery; git push -q
"""


@pytest.fixture
def team(request, box, tmp_path):
    """The owner and a member, each on a branch of its name. The parameter names those that run the old release."""
    upstream = origin(box)
    box.done("git", "clone", "-q", upstream, "forge")
    box.done("sh", "-ec", GALLERY, cwd=box.cwd / "forge")
    with ExitStack() as stack:
        owner, member = hosts = [stack.enter_context(Host(tmp_path, name)) for name in ("owner", "member")]
        for host in hosts:
            if host.name in request.param:
                host.program = Installation(host.home / "program", BEFORE_TAKEOVERS)
                host.program.activate(host)
            host.clone(upstream)
            host.done("git", "switch", "-qc", host.name)
        assert join(member, *start_team(owner, "--edits", "warn")).code == 0
        yield hosts


def paint(host, path):
    host.write(path, f"\0by {host.name}")


def commit(host, path):
    paint(host, path)
    return host.git("commit", "-qm", "paint", path)


def holders(owner):
    """Return the name of each claimed file's machine. This asks the owner's own program, of whichever release."""
    claims = owner.synapse("status", "--all", "--json").json()["claims"]
    return {
        path: "member" if claim["owner"].startswith("member/") else "owner"
        for claim in claims
        if claim["status"] != "revoked"
        for path in claim["paths"]
    }


def alerts(host):
    return {alert.path: alert.cause for alert in claim_alerts.read(host.env)}


@pytest.mark.parametrize("team", [("owner", "member")], indirect=True, ids=["both"])
def test_claims_waitlists_and_alerts_are_there_after_the_upgrade(team):
    owner, member = team
    assert commit(owner, "dock.png").code == commit(member, "boat.png").code == 0
    paint(member, "dock.png")
    paint(member, "mast.png")
    until(lambda: "mast.png" in holders(owner) and "dock.png" in alerts(member), PATIENCE_S)
    owner.done("synapse-git", "release", "mast.png", "--force", "--reason", "mine")
    until(lambda: alerts(member) == {"dock.png": "held", "mast.png": "lost"}, PATIENCE_S)
    owner.stop_hub()
    assert commit(member, "gull.png").code == 0
    waitlists = member.state / "postponed-claims.json"
    until(lambda: waitlists.exists() and "gull.png" in waitlists.read_text(), PATIENCE_S)
    member.stop_hub()
    raised_at = {alert.path: alert.at for alert in claim_alerts.read(member.env)}

    for host in team:
        host.program.upgrade()
    member.done("synapse-git", "hub", "start")
    settle(member)
    assert alerts(member) == {"dock.png": "held", "mast.png": "lost"}
    owner.done("synapse-git", "hub", "start")
    heard(member)
    until(lambda: "gull.png" in holders(owner), PATIENCE_S)
    settle(*team)
    # The file that was forced away is not claimed again.
    assert holders(owner) == {"dock.png": "owner", "boat.png": "member", "gull.png": "member"}
    assert {alert.path: alert.at for alert in claim_alerts.read(member.env)} == raised_at
    assert not waitlists.exists()

    member.done("sh", "-ec", "git reset -q --hard; git switch -q main; git branch -qD member")
    settle(*team)
    assert (holders(owner), alerts(member)) == ({"dock.png": "owner"}, {})


@pytest.mark.parametrize("team", [("owner",), ("member",)], indirect=True, ids=["old_owner", "old_member"])
def test_a_mixed_team_protects_files_and_takes_nothing_over(box, team):
    owner, member = team
    (new,) = (host for host in team if not hasattr(host, "program"))
    pictures = {owner: "dock.png", member: "boat.png"}
    for host, path in pictures.items():
        assert commit(host, path).code == 0
        host.done("git", "push", "-qu", "origin", "HEAD")
    held = {"dock.png": "owner", "boat.png": "member"}
    until(lambda: holders(owner) == held, PATIENCE_S)

    for host, holder in ((owner, member), (member, owner)):
        host.done("sh", "-ec", f"git fetch -q; git switch -qc review origin/{holder.name}")
        refused(commit(host, pictures[holder]), pictures[holder])
        until(lambda host=host, holder=holder: alerts(host) == {pictures[holder]: "held"}, PATIENCE_S)
        settle(new)
        assert holders(owner) == held
        host.done("git", "reset", "-q", "--hard")

    merge = "git fetch -q; git merge -q --no-edit origin/owner origin/member; git push -q"
    box.done("sh", "-ec", merge, cwd=box.cwd / "forge")
    for host in team:
        host.done("git", "fetch", "-q")
    until(lambda: not holders(owner), PATIENCE_S)

"""A member's hub has just started. The owner answers its questions, but the feed of claims has not arrived yet."""

import pytest

from tests.hub.team.hosts import Host, join, origin, start_team
from tests.hub.team.proxy import Proxy
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until


@pytest.fixture
def team(box, tmp_path):
    """The owner, a stopped member whose agent holds ``src`` (spelled ``Src``), and the proxy between them."""
    upstream = origin(box)
    with Host(tmp_path, "a") as owner, Host(tmp_path, "b") as member:
        owner.clone(upstream)
        member.clone(upstream)
        url, token = start_team(owner)
        with Proxy(int(url.rpartition(":")[2])) as way:
            assert join(member, f"https://127.0.0.1:{way.port}", token).code == 0
            member.done("synapse-git", "agents", "install", "claude", "--user")
            SimulatedAgent.started(member, route=OwnProcess).run("synapse-git claim Src -t login")
            member.stop_hub()
            yield owner, member, way


def start_without_feed(member, way):
    way.ignore = 1  # a hub's first connection is for the feed
    member.done("synapse-git", "hub", "start")
    until(lambda: not way.ignore)


def test_the_user_overrides_only_their_own_agents_claims(team):
    owner, member, way = team
    owner.done("synapse-git", "claim", "docs", agent="ana")
    start_without_feed(member, way)
    committed = member.commit("src/a.py", "")
    assert committed.code == 0 and "not checked" not in committed.text, committed.text
    assert "SCOPE_CONFLICT" in member.commit("docs/guide.md", "").text


def test_a_revoked_claim_does_not_satisfy_the_requirement_for_a_claim(team):
    owner, member, way = team
    member.done("git", "config", "synapse.guard.unclaimed", "refuse")
    owner.done("synapse-git", "release", "-t", "login", "--force", "--reason", "urgent")
    start_without_feed(member, way)
    assert "commit refused" in member.commit("src/b.py", "").text

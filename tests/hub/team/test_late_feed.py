"""A member's hub has just started. The owner answers its questions, but the feed of claims has not arrived yet."""

import pytest

from tests.hub.team.hosts import Host, found, join, origin
from tests.hub.team.proxy import Proxy
from tests.simulated_agent.agent import SimulatedAgent
from tests.simulated_agent.routes import OwnProcess
from tests.support.waiting import until


@pytest.mark.parametrize("edits", ["warn", "lock"])
def test_the_person_outranks_only_their_own_agents_before_the_feed_arrives(box, tmp_path, edits):
    upstream = origin(box)
    with Host(tmp_path, "a") as owner, Host(tmp_path, "b") as member:
        owner.clone(upstream)
        member.clone(upstream)
        url, token = found(owner, "--edits", edits)
        with Proxy(int(url.rpartition(":")[2])) as way:
            assert join(member, f"https://127.0.0.1:{way.port}", token).code == 0
            member.done("synapse-git", "agents", "install", "claude", "--user")
            SimulatedAgent.started(member, route=OwnProcess).run("synapse-git claim src")
            owner.done("synapse-git", "claim", "docs", agent="ana")
            member.stop_hub()
            way.ignore = 1  # a hub's first connection is for the feed
            member.done("synapse-git", "hub", "start")
            until(lambda: not way.ignore)

            committed = member.commit("src/a.py", "")
            assert committed.code == 0 and "not checked" not in committed.text, committed.text
            assert "SCOPE_CONFLICT" in member.commit("docs/guide.md", "").text

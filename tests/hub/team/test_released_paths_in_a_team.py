"""Single paths leave a claim in a team, also if another machine holds it or runs an earlier release."""

import asyncio
import shlex

import pytest

from tests.hub.team import two_hubs
from tests.hub.team.hosts import PROMPTLY_S, Host, join, origin, start_team
from tests.hub.team.two_hubs import NAMESPACE
from tests.support.releases import Installation
from tests.support.waiting import settle, until

WHOLE_CLAIMS_ONLY = "b2d6dde"  # 0.18.0
TASK = {"namespace": NAMESPACE, "task_id": "t"}


@pytest.fixture
def team(tmp_path):
    with two_hubs.pair(tmp_path) as made:
        yield made


def test_a_forced_path_is_free_once_the_member_has_heard(team):
    async def play():
        await team.b.claim("t", "one", "two")
        await team.a.ask("/v2/release", TASK | {"agent": "ana", "paths": ["one"], "force": True, "reason_text": "x"})
        assert (await team.a.claim("mine", "one", agent="ana"))["reason"] == "SCOPE_CONFLICT"
        await team.b.hears(team.a)
        assert (await team.a.claim("mine", "one", agent="ana"))["paths"] == ["one"]
        assert (await team.b.commits("one")).json()["verdict"] == "refuse"
        assert (await team.b.commits("two")).json()["verdict"] == "allow"

    asyncio.run(play())


def test_a_member_still_knows_the_rest_of_its_claim(team):
    async def play():
        await team.b.claim("t", "one", "two")
        await team.b.ask("/v2/release", TASK | {"agent": "ben", "paths": ["one"]})
        assert [claim.paths for claim in team.b.services.claims.owned("ben")] == [("two",)]

    asyncio.run(play())


def test_a_member_does_not_take_the_rest_for_its_own(team):
    async def play():
        await team.a.claim("t", "one", "two", agent="ana")
        await team.b.hears(team.a)
        body = TASK | {"agent": "ben", "paths": ["one"], "force": True, "reason_text": "x"}
        assert (await team.b.ask("/v2/release", body)).json()["paths"] == ["two"]
        assert not team.b.services.claims.forwarded()

    asyncio.run(play())


@pytest.mark.parametrize("owner_name", ["old", "new"])
def test_with_an_earlier_release_the_refusal_names_the_whole_task(box, tmp_path, owner_name):
    """A holder still narrows her own claim, and force still ends a claim of which nothing is left."""
    with Host(tmp_path, "old") as old, Host(tmp_path, "new") as new:
        Installation(tmp_path / "program", WHOLE_CLAIMS_ONLY).activate(old)
        owner, member = (old, new) if owner_name == "old" else (new, old)
        upstream = origin(box)
        old.clone(upstream)
        new.clone(upstream)
        assert join(member, *start_team(owner), "--listen", "127.0.0.1:0").code == 0
        new.done("synapse-git", "claim", "x", "y", "-t", "own")
        assert "task own keeps y" in new.done("synapse-git", "release", "x")
        old.done("synapse-git", "claim", "single", "-t", "small")
        settle(new)
        new.done("synapse-git", "release", "single", "--force", "--reason", "gone")

        old.done("synapse-git", "claim", "one", "two", "-t", "big")
        settle(new)
        refused = new.synapse("release", "one", "--force", "--reason", "is gone", "--json")
        command = refused.json()["fix"].rpartition(": ")[2]
        assert refused.code and command == "synapse-git release -t big --force --reason 'is gone'"
        assert new.synapse("check", "one").code == 1
        new.done(*shlex.split(command))
        until(lambda: new.synapse("check", "one", "two").code == 0, PROMPTLY_S)


def test_a_claim_that_was_handed_to_a_member_is_revoked_with_the_delay(team):
    async def play():
        await team.a.claim("t", "one", "two", agent="ana")
        await team.a.ask("/v2/handoff", TASK | {"agent": "ana", "to": "b/kim"})
        await team.a.ask("/v2/release", TASK | {"agent": "ana", "paths": ["one"], "force": True, "reason_text": "x"})
        assert (await team.a.claim("mine", "one", agent="ana"))["reason"] == "SCOPE_CONFLICT"

    asyncio.run(play())

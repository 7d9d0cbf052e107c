"""Single paths leave a claim in a team, also if another machine holds it."""

import asyncio

import pytest

from tests.hub.team import two_hubs
from tests.hub.team.two_hubs import NAMESPACE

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


def test_a_claim_that_was_handed_to_a_member_is_revoked_with_the_delay(team):
    async def play():
        await team.a.claim("t", "one", "two", agent="ana")
        await team.a.ask("/v2/handoff", TASK | {"agent": "ana", "to": "b/kim"})
        await team.a.ask("/v2/release", TASK | {"agent": "ana", "paths": ["one"], "force": True, "reason_text": "x"})
        assert (await team.a.claim("mine", "one", agent="ana"))["reason"] == "SCOPE_CONFLICT"

    asyncio.run(play())

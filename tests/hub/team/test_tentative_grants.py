"""A claim that is granted to a waiting member has a short lease until the member confirms it."""

import asyncio

import pytest

from tests.hub.team.two_hubs import NAMESPACE, pair


@pytest.fixture
def team(tmp_path):
    with pair(tmp_path) as made:
        yield made


def seconds_left(team):
    return team.a.rig.hub.state.claims[NAMESPACE, "t"].lease_expires_at - team.a.rig.clock.at


def close_after_next_request(team):
    team.way.alter = lambda _: setattr(team.way, "closed", True)


@pytest.mark.parametrize(("asked", "lease_s"), [({}, 3600), ({"ttl_s": 500}, 500)])
def test_a_grant_is_short_until_it_is_confirmed(team, asked, lease_s):
    async def play():
        close_after_next_request(team)
        assert (await team.b.claim("t", "src", wait_s=9, **asked))["reason"] == "OWNER_UNREACHABLE"
        assert seconds_left(team) == 30
        team.way.closed, team.way.alter = False, lambda _: None
        assert "epoch" in await team.b.claim("t", "src", wait_s=9, **asked)
        assert seconds_left(team) == lease_s

    asyncio.run(play())


def test_the_lease_of_an_existing_task_is_not_shortened(team):
    async def play():
        first = await team.b.claim("t", "src", ttl_s=7200)
        moved = await team.b.claim("t", "docs", wait_s=9, epoch=first["epoch"])
        assert moved["freed"] == ["src"] and seconds_left(team) == 7200
        close_after_next_request(team)
        await team.b.claim("t", "lib", wait_s=9)
        assert seconds_left(team) == 7200

    asyncio.run(play())


def test_a_grant_that_expired_in_transit_does_not_reach_the_agent(team):
    deliver = team.way.deliver

    async def late(request):
        team.way.deliver = deliver
        answer = await deliver(request)
        team.a.rig.clock.at += 31
        assert "epoch" in await team.a.claim("other", "src", agent="ana")
        return answer

    team.way.deliver = late
    assert asyncio.run(team.b.claim("t", "src", wait_s=99))["reason"] == "SCOPE_CONFLICT"


def test_a_retry_with_the_same_key_does_not_retake_a_released_claim(team):
    async def play():
        first = await team.b.claim("t", "src", wait_s=9, key="k")
        await team.b.ask("/v2/release", {"task_id": "t", "agent": "ben", "namespace": NAMESPACE})
        assert (await team.b.claim("t", "src", wait_s=9, key="k"))["epoch"] == first["epoch"]
        assert not team.a.rig.hub.state.claims

    asyncio.run(play())

"""A checkout moves to another namespace after agents have taken claims in it."""

import asyncio
from collections.abc import Callable, Coroutine
from pathlib import Path
from typing import Any

import pytest

from synapse_hub.hub_config import Namespace
from tests.hub.team.hosts import Host
from tests.hub.team.two_hubs import NAMESPACE, Pair, Side, pair


async def holds(side: Side, task_id: str, path: str, agent: str = "ana") -> None:
    body = {"task_id": task_id, "agent": agent, "namespace": "local:r", "worktree": "wt:1", "paths": [path]}
    assert (await side.ask("/v2/claim", body | {"note": "mine"})).status_code == 200


async def registers(side: Side, namespace: str = NAMESPACE) -> dict[str, Any]:
    body = {"worktree": "wt:1", "root": "/r", "namespace": namespace}
    document: dict[str, Any] = (await side.ask("/v2/worktrees", body)).json()
    return document


def held(side: Side) -> list[tuple[str, str, str]]:
    elsewhere = (claim for _, claim in side.services.leases.own(side.rig.clock.at))
    claims = [*side.rig.hub.state.claims.values(), *elsewhere]
    return sorted((claim.namespace, claim.task_id, claim.worktree) for claim in claims)


def play(root: Path, turn: Callable[[Pair], Coroutine[Any, Any, None]]) -> None:
    with pair(root) as team:
        asyncio.run(turn(team))


@pytest.mark.parametrize("where", ["a", "b"])
def test_inv_mh_2_claims_move_with_their_checkout_to_the_new_namespace(tmp_path: Path, where: str) -> None:
    """This hub or another one may own that namespace. The claims then block the other hub's agents."""

    async def turn(team: Pair) -> None:
        here, there = (team.a, team.b) if where == "a" else (team.b, team.a)
        await holds(here, "login", "src/a.py")
        assert (await registers(here, "local:r"))["moved"] == []
        assert (await registers(here))["moved"] == ["login"]
        assert held(here) == [(NAMESPACE, "login", "")]
        refused = await there.claim("theirs", "src", agent="cy")
        assert refused["reason"] == "SCOPE_CONFLICT" and refused["conflicts"][0]["note"] == "mine"

    play(tmp_path, turn)


@pytest.mark.parametrize("where", ["a", "b"])
def test_a_claim_that_cannot_move_stays_and_the_reason_is_given(tmp_path: Path, where: str) -> None:
    """It conflicts with a claim in the new namespace. If its holder has that task there, the paths are merged."""

    async def turn(team: Pair) -> None:
        here, there = (team.a, team.b) if where == "a" else (team.b, team.a)
        await holds(here, "login", "src/a.py")
        await holds(here, "words", "docs", "dan")
        await there.claim("theirs", "docs", agent="cy")
        told = await registers(here)
        assert (told["moved"], told["stayed"]) == (["login"], ["words"]) and "words of dan" in told["why"]
        await there.ask("/v2/release", {"task_id": "theirs", "agent": "cy", "namespace": NAMESPACE})
        await here.claim("words", "other.py", agent="dan")
        assert (await registers(here))["moved"] == ["words"]
        for path in ("docs/guide.md", "other.py"):
            assert (await there.claim("theirs", path, agent="cy"))["reason"] == "SCOPE_CONFLICT"
        await holds(here, "more", "src/b.py")
        here.knows_of(NAMESPACE, Namespace(owner="gone"))
        assert (await registers(here, "acme/none"))["stayed"] == ["login", "words", "more"]

    play(tmp_path, turn)


def test_a_commit_moves_claims_to_a_newly_configured_team(team: tuple[Host, Host]) -> None:
    a, b = team
    b.done("git", "remote", "remove", "origin")
    b.done("synapse-git", "claim", "src/a.py", "-t", "login", agent="ben")
    b.done("git", "config", "synapse.namespace", NAMESPACE)
    assert b.commit("src/b.py", "ben").code == 0
    refused = a.synapse("claim", "src", agent="ana")
    assert refused.code == 1 and "b/ben" in refused.text

"""`team init` while agents are at work. Claims from before the team must conflict with the members' claims."""

import asyncio
from collections.abc import Coroutine, Iterator
from pathlib import Path
from typing import Any

import pytest

from synapse_hub.core.commands import RecordEvent
from synapse_hub.core.events import NamespaceFreed
from synapse_hub.core.refusals import Rejected
from synapse_hub.hub_config import HubFile, ListenAddress, Namespace
from tests.hub.team.two_hubs import NAMESPACE, Pair, pair

WEB, URL = "acme/web", "https://host/acme/web"


class Beginner:
    """Hub a, which is about to own `WEB`; its peer b joins once it does."""

    def __init__(self, team: Pair) -> None:
        self.a, self.b = team.a, team.b
        self.a.open_for_peers = self.listens

    async def listens(self) -> ListenAddress:
        return ListenAddress("127.0.0.1", 1)

    async def init(self, **more: Any) -> dict[str, Any]:
        document: dict[str, Any] = (
            await self.a.ask("/v2/team/init", {"namespace": WEB, "remotes": [URL]} | more)
        ).json()
        return document

    async def contended(self, path: str) -> str:
        """The reason why an agent of b, which has joined, cannot have ``path``; '' if it can."""
        entry = self.a.team.settings.namespaces[WEB]
        self.a.knows_of(WEB, Namespace(owner="a", remotes=entry.remotes, members=("b",)))
        self.b.knows_of(WEB, Namespace(owner="a"))
        reply = await self.b.claim("theirs", path, namespace=WEB)
        return str(reply.get("reason", ""))


@pytest.fixture
def beginner(tmp_path: Path) -> Iterator[Beginner]:
    with pair(tmp_path) as team:
        yield Beginner(team)


def play(turn: Coroutine[Any, Any, None]) -> None:
    asyncio.run(turn)


def test_inv_mh_2_a_claim_from_before_the_team_blocks_members(beginner: Beginner) -> None:
    """The claim was granted for one checkout. It moves to the team when that checkout registers again."""

    async def turn() -> None:
        a = beginner.a
        a.knows(HubFile(id="a", peers={"b": beginner.b.peer()}))
        a.rig.answer(RecordEvent(NamespaceFreed(at=0.0, namespace=NAMESPACE)))
        place = {"worktree": "wt:1", "root": "/r", "namespace": WEB}
        await a.ask("/v2/worktrees", place)
        claim = {"task_id": "login", "agent": "ana", "namespace": WEB, "worktree": "wt:1", "paths": ["src/a.py"]}
        assert (await a.ask("/v2/claim", claim)).status_code == 200
        assert (await beginner.init())["token"]
        assert (await a.ask("/v2/worktrees", place)).json()["moved"] == ["login"]
        assert await beginner.contended("src/A.py") == "SCOPE_CONFLICT"

    play(turn())


def test_a_hub_can_be_renamed_only_while_no_peer_knows_it(beginner: Beginner) -> None:
    """That is useful after a failed `team init`. An invalid name is refused before anything changes."""

    async def turn() -> None:
        assert "cannot be the name of a hub" in (await beginner.init(name="b ad"))["detail"]
        assert "called a already" in (await beginner.init(name="other"))["detail"]
        beginner.a.knows(HubFile(id="a"))
        beginner.a.rig.answer(RecordEvent(NamespaceFreed(at=0.0, namespace=NAMESPACE)))
        assert (await beginner.init(name="other"))["id"] == "other"

    play(turn())


def test_init_creates_no_team_if_the_hub_cannot_listen(beginner: Beginner) -> None:
    """The next attempt can use another address."""

    async def fails() -> ListenAddress:
        raise Rejected("INVALID_REQUEST", "peers cannot be listened for: the port is taken")

    async def turn() -> None:
        beginner.a.open_for_peers = fails
        refused = await beginner.init(listen="127.0.0.1:7")
        assert "port is taken" in refused["detail"] and WEB not in beginner.a.rig.hub.state.team.governed
        assert WEB not in beginner.a.team.settings.namespaces
        beginner.a.open_for_peers = beginner.listens
        assert (await beginner.init(listen="127.0.0.1:8"))["id"] == "a"

    play(turn())

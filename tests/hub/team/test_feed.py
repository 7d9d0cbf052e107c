"""The feed is the owner's stream of changes. It sends a peer all that concerns that peer, and nothing else."""

import asyncio
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest

from synapse_hub.core.commands import Acknowledge, SaveCheckpoint, SendMessage, UpdateTask
from synapse_hub.hub_config import HubFile, Namespace, Peer
from synapse_hub.journal.sqlite_store import open_reader, read
from synapse_hub.peers.feed import Feed
from synapse_hub.peers.feed_client import FeedReader
from synapse_hub.peers.feed_lines import AnyLine, Claimed, FeedMessage, FeedStart, UpTo, decode_line
from synapse_hub.peers.lease_cache import ClockReading, OwnerClaims
from synapse_hub.peers.membership import Membership
from synapse_hub.peers.outline_board import OutlineBoard
from tests.hub.services import Rig, give, running, take

SHARED = "acme/api"


class Teller:
    """The owner a, and its member b's connection to the feed."""

    def __init__(self, rig: Rig) -> None:
        self.rig = rig
        self.team = Membership(rig.hub)
        self.share(SHARED)
        self.feed = Feed(rig.hub, self.team, OutlineBoard(self.team))
        self.listener = self.feed.listen(rig.hub.state)
        self.claims = OwnerClaims("b", ClockReading(0.0, 0.0))
        now = rig.clock.at
        self.reader = FeedReader(self.claims, "b", ClockReading(now, now))

    def share(self, *namespaces: str) -> None:
        entries = {name: Namespace(owner="a", members=("b",)) for name in namespaces}
        self.team.file = HubFile(id="a", peers={"b": Peer(key="k"), "c": Peer(key="k")}, namespaces=entries)

    def held(self, task_id: str, namespace: str = SHARED, **more: Any) -> None:
        """Take a claim at the owner, and publish it."""
        self.does(take(task_id, paths=(f"src/{task_id}",), namespace=namespace, worktree="", **more))

    def does(self, command: Any) -> None:
        """Apply ``command`` to the owner's hub, and publish its events."""
        before = self.rig.hub.state.seq
        self.rig.answer(command)
        state = self.rig.hub.state
        with closing(open_reader(self.rig.journal.path)) as connection:
            events = [record.event() for record in read(connection, before, state.seq)]
        self.feed.publish(events, state)

    def hears(self) -> list[AnyLine]:
        """Let b read the next batch, and return its lines."""
        lines = list(map(decode_line, self.feed.batch("b", self.listener)))
        for line in lines:
            self.reader.take(line)
        return lines

    def known(self) -> dict[str, str]:
        """Return the holder of each task in b's cache."""
        found = (cached.claim for cached in self.claims.all(self.rig.clock.at))
        return {claim.task_id: claim.holder for claim in found if claim}


@pytest.fixture
def teller(tmp_path: Path) -> Iterator[Teller]:
    with running(tmp_path) as rig:
        yield Teller(rig)


def test_the_feed_omits_unshared_namespaces_principals_and_others_checkpoints(teller: Teller) -> None:
    """Both in the snapshot and later. A checkpoint goes only to the hub of the agent that saved it."""
    for turn in ("early", "late"):
        teller.held(f"{turn}-shared", principal="uid:4093817265")
        teller.held(f"{turn}-private", "local:1")
        teller.held(f"{turn}-other", "acme/web")
        teller.does(SaveCheckpoint(agent="ana", namespace=SHARED, task_id=f"{turn}-shared", data="confidential"))
        told = msgspec.json.encode(teller.hears())
        for secret in (b"4093817265", b"confidential", b"private", b"other", b"local:1"):
            assert secret not in told
    assert teller.known() == {"early-shared": "a/ana", "late-shared": "a/ana"}
    teller.held("own", agent="b/ben", principal="b/uid:1")
    teller.does(SaveCheckpoint(agent="b/ben", namespace=SHARED, task_id="own", data="mine"))
    (claimed, _) = teller.hears()
    assert isinstance(claimed, Claimed) and (claimed.host, claimed.claim.checkpoint) == ("b", "mine")


def test_after_the_snapshot_each_changed_task_is_sent_once(teller: Teller) -> None:
    teller.held("one")
    teller.held("two")
    assert [type(line) for line in teller.hears()] == [FeedStart, Claimed, Claimed, UpTo]
    teller.does(UpdateTask(agent="ana", namespace=SHARED, task_id="one", note="half"))
    teller.does(UpdateTask(agent="ana", namespace=SHARED, task_id="one", note="half way"))
    teller.does(msgspec.structs.replace(give("two"), namespace=SHARED))
    teller.held("three")
    assert sorted(type(line).__name__ for line in teller.hears()) == ["Claimed", "Claimed", "Freed", "UpTo"]
    assert set(teller.known()) == {"one", "three"}
    assert teller.claims.get((SHARED, "one"), 0.0).note == "half way"  # type: ignore[union-attr]  # it is there
    assert [type(line) for line in teller.hears()] == [UpTo]


def test_a_feed_that_does_not_begin_with_a_snapshot_is_rejected(teller: Teller) -> None:
    """Without the snapshot, the reader cannot relate the feed's times to its own clock."""
    teller.hears()
    teller.held("one")
    (changed, end) = map(decode_line, teller.feed.batch("b", teller.listener))
    reader = FeedReader(teller.claims, "b", ClockReading(0.0, 0.0))
    for line in (changed, end):
        with pytest.raises(ValueError, match="snapshot"):
            reader.take(line)
    assert not teller.known()


@pytest.mark.parametrize("cause", ["missed", "another share"])
def test_a_new_snapshot_is_sent_when_the_peer_may_lack_something(teller: Teller, cause: str) -> None:
    """Either events were not published, as after the recovery of a journal, or another namespace is now shared."""
    teller.held("one")
    teller.held("elsewhere", "acme/web")
    teller.hears()
    if cause == "missed":
        teller.rig.answer(msgspec.structs.replace(give("one"), namespace=SHARED))
        teller.feed.publish([], teller.rig.hub.state)
    else:
        teller.share(SHARED, "acme/web")
    assert isinstance(teller.hears()[0], FeedStart)
    assert set(teller.known()) == (set() if cause == "missed" else {"one", "elsewhere"})


def test_a_batch_is_dated_by_its_last_event_while_newer_ones_are_unpublished(teller: Teller) -> None:
    teller.held("one")
    teller.hears()
    teller.rig.clock.at += 30
    teller.rig.answer(take("two", namespace=SHARED, worktree=""))
    end = teller.hears()[-1]
    assert isinstance(end, UpTo) and end.now == teller.rig.clock.at - 30
    teller.feed.publish([], teller.rig.hub.state)
    end = teller.hears()[-1]
    assert isinstance(end, UpTo) and end.now == teller.rig.clock.at


def test_inv_cr_4_each_batch_lists_the_namespaces_that_the_hub_owns(teller: Teller) -> None:
    """This is how two hubs find out that both own the same namespace."""
    end = teller.hears()[-1]
    assert isinstance(end, UpTo) and end.owns == (SHARED,)


def test_messages_for_the_peers_agents_are_sent_until_acknowledged(teller: Teller) -> None:
    """Messages for anybody else are sent neither in the snapshot nor later."""
    for turn in ("first", "second"):
        for to in ("b/ben", "ben", "c/cy", "bb/ben", None):
            teller.does(SendMessage(agent="ana", to=to, body=f"{turn} for {to}"))
        (letter,) = (line for line in teller.hears() if isinstance(line, FeedMessage))
        assert (letter.sender, letter.to, letter.body) == ("a/ana", "ben", f"{turn} for b/ben")
    teller.does(Acknowledge(agent="b/ben", seq=letter.seq))
    teller.listener = teller.feed.listen(teller.rig.hub.state)
    assert not any(isinstance(line, FeedMessage) for line in teller.hears())


def test_the_feed_goes_on_until_its_listener_leaves_the_team(teller: Teller) -> None:
    """Waking the feed makes it send the next page at once."""

    async def play() -> list[bytes]:
        heard = []
        async for page in teller.feed.stream("b"):
            heard.append(page)
            if len(heard) == 2:
                teller.team.file = HubFile(id="a")
            teller.feed.wake()
        return heard

    assert len(asyncio.run(play())) == 2

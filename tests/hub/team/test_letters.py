"""A message for an agent on another hub arrives there once, however often the feed repeats it."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec

from synapse_hub.core.commands import Acknowledge
from synapse_hub.journal.rows_and_snapshots import capture, restore
from synapse_hub.peers.feed_lines import FeedMessage, FeedStart, UpTo
from tests.hub.team.two_hubs import NAMESPACE, Pair, Side, pair

LETTER = FeedMessage(seq=7, sender="a/ana", to="ben", body="yours")


def waiting(team: Pair) -> list[str]:
    return [one.sent.body for one in team.b.rig.hub.state.mail.box("ben")]


async def told(team: Pair, letter: FeedMessage) -> None:
    """Deliver ``letter`` to b by the owner's feed."""

    async def lines() -> AsyncIterator[str]:
        for line in (FeedStart("h", 1, 1.0), letter, UpTo(1, 1.0)):
            yield msgspec.json.encode(line).decode()

    await team.b.services.peer_feeds.follower("a").read(lines(), team.b.services.moment())


def test_an_acknowledged_message_is_not_delivered_again(tmp_path: Path) -> None:
    """The acknowledgement may be lost, or the member may restart, so the feed can repeat a message.

    The next message still arrives. So does one with an old number from an owner that has a new key and counts afresh.
    """

    async def turn(team: Pair) -> None:
        rig = team.b.rig
        await told(team, LETTER)
        await told(team, LETTER)
        assert waiting(team) == ["yours"]
        rig.answer(Acknowledge(agent="ben", seq=rig.hub.state.seq))
        await told(team, LETTER)
        assert waiting(team) == []
        kept = restore(capture(rig.hub.state, b"")).mail
        assert list(kept.arrived.items()) == list(rig.hub.state.mail.arrived.items()) != []
        await told(team, msgspec.structs.replace(LETTER, seq=8, body="next"))
        await told(team, msgspec.structs.replace(LETTER, to="cy"))
        assert waiting(team) == ["next"] and len(rig.hub.state.mail.box("cy")) == 1
        known = team.b.team.settings
        team.b.knows(msgspec.structs.replace(known, peers={"a": msgspec.structs.replace(known.peers["a"], key="anew")}))
        await told(team, LETTER)
        assert waiting(team) == ["next", "yours"]

    with pair(tmp_path) as team:
        asyncio.run(turn(team))


def test_an_unknown_recipient_gets_suggestions_of_similar_names(tmp_path: Path, monkeypatch) -> None:
    """This works on the owner and on a member, with names as the asking hub spells them, and also for a handoff."""
    # The user's name would be suggested too, if it were similar.
    monkeypatch.setattr("synapse_git.agents.agent_names.person", lambda *_: "user@host")

    async def play(team: Pair) -> None:
        async def near(side: Side, to: str, agent: str) -> str | None:
            answer = await side.ask("/v2/messages", {"agent": agent, "to": to, "body": "hi"})
            told: str | None = answer.headers.get("synapse-unmet")
            return told

        assert await near(team.b, "ben", "cyd") == "*"
        await team.b.claim("t1", "src", agent="ben")
        await team.a.claim("t2", "docs", agent="anna")
        assert await near(team.a, "ben", "anna") == "b/ben"
        assert await near(team.a, "b/ben", "anna") is None
        assert await near(team.b, "a/ana", "ben") == "a/anna"
        assert await near(team.b, "a/anna", "ben") is None
        given = {"task_id": "t1", "agent": "ben", "namespace": NAMESPACE, "to": "a/ana"}
        assert (await team.b.ask("/v2/handoff", given)).headers["synapse-unmet"] == "a/anna"

    with pair(tmp_path) as team:
        asyncio.run(play(team))

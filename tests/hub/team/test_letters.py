"""What waits at one hub for an agent of another's comes there once, however often it is told."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import msgspec

from synapse_hub.core.commands import Acknowledge
from synapse_hub.journal.rows_and_snapshots import capture, restore
from synapse_hub.team.feed_lines import FeedMessage, FeedStart, UpTo
from tests.hub.team.two_hubs import NAMESPACE, Pair, Side, pair

LETTER = FeedMessage(seq=7, sender="a/ana", to="ben", body="yours")


def waiting(team: Pair) -> list[str]:
    return [one.sent.body for one in team.b.rig.hub.state.mail.box("ben")]


async def told(team: Pair, letter: FeedMessage) -> None:
    """The owner tells b of a letter."""

    async def lines() -> AsyncIterator[str]:
        for line in (FeedStart("h", 1, 1.0), letter, UpTo(1, 1.0)):
            yield msgspec.json.encode(line).decode()

    await team.b.services.peer_feeds.follower("a").read(lines(), team.b.services.moment())


def test_a_letter_that_was_read_does_not_come_again(tmp_path: Path) -> None:
    """Its acknowledgement may have been lost on the way back, with the hub in between. The next one comes, and one of a
    hub that counts anew.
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


def test_a_name_that_nobody_has_is_told_with_those_that_may_be_meant(tmp_path: Path, monkeypatch) -> None:
    """At home, at the owner, and by a member, each as it calls them; and with a claim that is handed to nobody."""
    # The person's name is suggested too, if it is similar.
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

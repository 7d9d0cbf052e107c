"""An owner that was rolled back to an older copy of its state must not grant claims.

It detects the rollback from stamps, in which its peers say how far they have seen its journal. All hubs run in this
process.
"""

import asyncio
import shutil
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Any

import pytest

from synapse_hub.hub_config import HubFile, Namespace
from synapse_hub.journal import export_and_repair
from synapse_hub.peers.feed_client import Follower
from synapse_hub.peers.rollback_check import Stamp, parse
from tests.hub.services import FakeClock, running, take
from tests.hub.team.two_hubs import NAMESPACE, Pair, Side, Way, pair


@contextmanager
def started(directory: Path, team: Pair) -> Iterator[Side]:
    """Start the owner again from ``directory``, and route the member's requests to it."""
    with running(directory, FakeClock()) as rig:
        side = Side(directory, "a", rig)
        side.team.load()
        team.way.lead_to(side.door)
        yield side


@asynccontextmanager
async def put_back(root: Path) -> AsyncIterator[tuple[Pair, Path]]:
    """Yield a team, and a directory with a copy of the owner's state from before ben was granted ``src``."""
    with pair(root) as team:
        earlier = root / "earlier"
        assert (await team.b.claim("before", "docs"))["epoch"] == 1
        shutil.copytree(root / "a", earlier)
        assert (await team.b.claim("since", "src"))["epoch"] == 2
        yield team, earlier


def _refused(answer: dict[str, Any]) -> None:
    assert answer["reason"] == "JOURNAL_UNAVAILABLE", answer
    assert "the journal of a" in answer["detail"] and "b heard of its event" in answer["detail"]
    assert answer["fix"].removeprefix("On a: ").startswith("synapse-git hub stop; ")
    assert "synapse-git hub import" in answer["fix"]


def test_inv_mh_1_a_rolled_back_owner_grants_nothing_until_it_is_imported(tmp_path: Path) -> None:
    """It refuses members and its own agents, also after a restart. After the import, it uses higher epochs."""

    async def play() -> None:
        async with put_back(tmp_path) as (team, earlier):
            with started(earlier, team) as owner:
                _refused(await team.b.claim("more", "lib"))
                _refused(await owner.claim("mine", "src", agent="ana"))
                # Claims outside the team still work.
                assert owner.rig.answer(take("t", "ana", ("src",)))["task_id"] == "t"
                # It refuses its feed too, so the member does not conclude that the forgotten claims have ended.
                feed = await team.b.team.client("a").ask("GET", "/v2/team/feed", {}, deadline_s=5.0)
                assert feed.reason == "JOURNAL_UNAVAILABLE"
                assert len(list(team.b.services.leases.own(team.b.rig.clock.at))) == 2
            with started(earlier, team) as owner:
                _refused(await team.b.claim("more", "lib"))
                _refused(await owner.claim("mine", "src", agent="ana"))
            assert export_and_repair.import_journal(str(earlier), "")["incarnation"] == 2
            with started(earlier, team) as owner:
                assert (await owner.claim("mine", "src", agent="ana"))["epoch"] > 2 + 10**6
                assert (await team.b.claim("more", "lib"))["epoch"] > 2 + 10**6
                await team.b.hears(owner)
                told = "\n".join(message.sent.body for message in team.b.rig.hub.state.mail.box("ben"))
                assert "task since (src) is no longer yours, according to a" in told and "claim -t since src" in told

    asyncio.run(play())


def test_inv_mh_1_a_starting_owner_waits_for_its_members_before_granting(tmp_path: Path) -> None:
    """It also waits during the time in which they cannot reach it yet."""

    async def play() -> None:
        async with put_back(tmp_path) as (team, earlier):
            with started(earlier, team) as owner:
                owner.services.peer_feeds.expect_feeds()
                claim = asyncio.create_task(owner.claim("mine", "src", agent="ana"))
                await asyncio.sleep(0.05)
                owner.services.team_changed()
                await asyncio.sleep(0.05)
                assert not claim.done()
                _refused(await team.b.claim("more", "lib"))
                _refused(await claim)

    asyncio.run(play())


def test_inv_mh_1_a_rollback_is_detected_even_after_new_grants(tmp_path: Path) -> None:
    """Before the member's first request, the owner grants enough claims to replace the events that it has lost."""

    async def play() -> None:
        async with put_back(tmp_path) as (team, earlier):
            with started(earlier, team) as owner:
                for number in range(9):
                    assert (await owner.claim(f"t{number}", f"x{number}", agent="ana"))["owner"] == "ana"
                assert owner.rig.hub.state.epoch > 2
                _refused(await team.b.claim("more", "lib"))

    asyncio.run(play())


def test_inv_mh_1_a_members_answer_also_reveals_a_rollback(tmp_path: Path) -> None:
    """So an owner that contacts its members at its start finds out from them."""

    async def play() -> None:
        async with put_back(tmp_path) as (team, earlier):
            with started(earlier, team) as owner:
                way = Way(team.b.door)
                await owner.client_of(team.b, way).ask("POST", "/v2/ping", {}, deadline_s=5.0)
                _refused(await owner.claim("mine", "src", agent="ana"))

    asyncio.run(play())


def test_an_owner_with_a_complete_journal_keeps_granting(tmp_path: Path) -> None:
    """That holds after a plain restart, and after the newest journal has replaced a rolled-back one."""

    async def play() -> None:
        async with put_back(tmp_path) as (team, earlier):
            team.a.rig.hub.stop()
            with started(tmp_path / "a", team) as owner:
                assert (await team.b.claim("more", "lib"))["epoch"] == 3
                assert owner.team.rollback.stamp()
            with started(earlier, team):
                _refused(await team.b.claim("late", "x"))
            for name in ("journal.db", "journal.mark"):
                shutil.copy(tmp_path / "a" / name, earlier / name)
            with started(earlier, team) as owner:
                assert owner.team.resolve(NAMESPACE).kind == "local"
                assert (await team.b.claim("latest", "y"))["epoch"] == 4

    asyncio.run(play())


def test_a_member_can_be_restored_from_a_backup(tmp_path: Path) -> None:
    """A member grants nothing, so the age of its journal does not matter."""

    async def play() -> None:
        async with put_back(tmp_path) as (team, _):
            shutil.copytree(tmp_path / "b", tmp_path / "b-earlier")
            await team.b.claim("third", "x")
            with running(tmp_path / "b-earlier", FakeClock(5_000_000.0)) as rig:
                late = Side(tmp_path / "b-earlier", "b", rig)
                late.team.load()
                late.team.road = lambda *_: late.client_of(team.a, team.way)
                assert "epoch" in await late.claim("fourth", "y")
                assert late.team.rollback.check("a", Stamp(rig.hub.hub_id[:8], "x", 1, 10**6).text())

    asyncio.run(play())


@pytest.mark.parametrize("text", ["", "x", "{}", '["a","b",1]', '["a","b",1,"2"]', '["a","b",1,9e9.1]'])
def test_a_malformed_stamp_parses_as_none(text: str) -> None:
    """It may come from a later release or be garbage. Either way it proves nothing."""
    assert parse(text) is None


def test_stamps_of_another_journal_or_an_earlier_incarnation_are_ignored(tmp_path: Path) -> None:
    """A stamp of this journal with a later event does prove a rollback."""
    with pair(tmp_path) as team:
        rollback = team.a.team.rollback
        stamp = parse(rollback.stamp())
        assert stamp is not None and stamp.seq > 0
        for other in (Stamp("0" * 8, "x", 1, 10**6), Stamp(stamp.hub_id, "x", 0, 10**6)):
            assert rollback.check("b", other.text())
        assert rollback.check("b", Stamp(stamp.hub_id, "x", 3, 0).text()), "an old backup has a lower incarnation"
        assert not rollback.check("b", Stamp(stamp.hub_id, "x", 1, stamp.seq + 1).text())
        assert rollback.stamp() == ""


def test_inv_mh_1_a_returning_owner_reads_its_peers_feeds_before_granting(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A peer may own the namespace by now. Claims outside the team are granted meanwhile."""

    async def connect(follower: Follower) -> None:
        await asyncio.sleep(0.3)

        async def lines() -> AsyncIterator[str]:
            async for page in team.b.services.feed.stream("a"):
                for line in page.decode().splitlines():
                    yield line

        await follower.read(lines(), team.a.services.moment())

    async def play() -> None:
        member = Namespace(owner="a", members=("b",))
        team.a.knows(HubFile(id="a", peers={"b": team.b.peer("https://b:1")}, namespaces={NAMESPACE: member}))
        team.b.knows(HubFile(id="b", peers={"a": team.a.peer()}, namespaces={NAMESPACE: Namespace(owner="b")}))
        team.a.services.team_changed()
        assert "epoch" in await team.a.claim("t1", "src", namespace="local:r")
        assert (await team.a.claim("t1", "src"))["reason"] == "CONTESTED"

    monkeypatch.setattr(Follower, "_connect", connect)
    with pair(tmp_path) as team:
        asyncio.run(play())

"""A member's saved claims outlast a failed write and a wrong wall clock. Spec: INV-MH-5"""

import asyncio

import pytest

from synapse_git.base import files
from synapse_hub.service.services import Services
from synapse_hub.service.team import claim_records, known_claims
from synapse_hub.service.team.known_claims import KnownClaims
from tests.hub.team.two_hubs import NAMESPACE, pair

DAY_S = 86_400
TASK = (NAMESPACE, "login")


@pytest.fixture
def hubs(tmp_path):
    """A team whose member has heard of a claim that lasts three days."""
    with pair(tmp_path) as team:
        asyncio.run(team.a.claim("login", "src", agent="ana", ttl_s=3 * DAY_S))
        asyncio.run(team.b.hears(team.a))
        yield team


class Restarted:
    """The member's next process, whose wall clock is ``ahead_s`` too far ahead."""

    def __init__(self, member, ahead_s=0):
        self.ahead_s = ahead_s
        self.services = Services(member.rig.hub, team=member.team, wall=lambda: member.rig.clock.now() + self.ahead_s)
        self.known = KnownClaims(self.services, member.directory)
        self.known.restore()
        self.known.save()

    def knows_claim(self):
        return self.services.leases.get(TASK, self.services.hub.now()) is not None


def block_writes(tmp_path, name):
    """Make writes of the member's file ``name`` fail, until the returned folder is removed."""
    obstacle = tmp_path / "b" / f"{name}{files.DRAFT}"
    obstacle.mkdir()
    return obstacle


def test_known_claims_are_saved_once_writing_works_again(hubs, tmp_path):
    known, obstacle = KnownClaims(hubs.b.services, hubs.b.directory), block_writes(tmp_path, known_claims.FILE)
    known.save()
    obstacle.rmdir()
    known.save()
    assert Restarted(hubs.b).knows_claim()


def test_own_claims_are_saved_once_writing_works_again(hubs, tmp_path):
    async def turn():
        obstacle = block_writes(tmp_path, claim_records.FILE)
        await hubs.b.claim("words", "docs")
        await hubs.b.services.claims.note_taken((NAMESPACE, "words"), "wt:1", ["docs"])
        assert not claim_records.read(hubs.b.directory)
        obstacle.rmdir()
        await hubs.b.services.claims.refresh()

    asyncio.run(turn())
    assert [record.claim.task_id for record in claim_records.read(hubs.b.directory)] == ["words"]


def test_a_run_with_a_wrong_clock_erases_no_claim(hubs):
    KnownClaims(hubs.b.services, hubs.b.directory).save()
    Restarted(hubs.b, 5 * DAY_S)
    assert Restarted(hubs.b).knows_claim()
    hubs.b.rig.clock.at += 3 * DAY_S + 1
    assert not Restarted(hubs.b).knows_claim()


def test_a_claim_counts_again_when_the_clock_is_corrected(hubs):
    """Setting the clock forward while the hub runs ends no claim either."""
    KnownClaims(hubs.b.services, hubs.b.directory).save()
    member = Restarted(hubs.b, 5 * DAY_S)
    for ahead_s in (0, 5 * DAY_S):
        member.ahead_s = ahead_s
        member.known.follow_clock()
        assert member.knows_claim()


def test_files_of_a_later_release_are_neither_read_nor_replaced(hubs, tmp_path):
    newer = [tmp_path / "b" / name for name in (known_claims.FILE, claim_records.FILE)]
    for path in newer:
        path.write_text('{"format": 2}')
    assert not Restarted(hubs.b).knows_claim()
    KnownClaims(hubs.b.services, hubs.b.directory).save()
    claim_records.write(hubs.b.directory, [])
    assert [path.read_text() for path in newer] == ['{"format": 2}'] * 2

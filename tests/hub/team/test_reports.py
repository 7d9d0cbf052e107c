"""A member reports overrides and edits of claimed files to the owner.

The holder is notified exactly once, however long the owner was unreachable.
"""

import asyncio
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from synapse_hub.core.commands import RecordEvent, RecordOverride
from synapse_hub.core.events import ForeignEditSeen, Holder, NamespaceFreed
from synapse_hub.hub_config import HubFile, Namespace
from synapse_hub.journal.journal import Journal
from synapse_hub.service.overrides import ingest
from tests.hub.team.two_hubs import NAMESPACE, Pair, pair

OVERRIDE = RecordOverride(
    agent="ben", namespace=NAMESPACE, worktree="wt:1", action="commit", paths=("src/a.py",), reason_text="it burns"
)


def edit(task_id: str) -> RecordEvent:
    """Return the event that ben has changed a file that ana holds for ``task_id``."""
    place = {"namespace": NAMESPACE, "worktree": "wt:1"}
    holders = (Holder(NAMESPACE, task_id, "a/ana"),)
    return RecordEvent(
        ForeignEditSeen(at=0.0, agent="ben", **place, paths=("src/a.py",), paths_total=1, holders=holders)
    )


@pytest.fixture
def team(tmp_path: Path) -> Iterator[Pair]:
    """A team in which the owner's agent ana holds src."""
    with pair(tmp_path) as made:
        task = {"task_id": "login", "agent": "ana", "namespace": NAMESPACE, "paths": ["src"]}
        assert asyncio.run(made.a.ask("/v2/claim", task)).status_code == 200
        yield made


async def delivered(team: Pair) -> None:
    await team.b.services.reports.send()


def told(team: Pair) -> list[str]:
    return [one.sent.body for one in team.a.rig.hub.state.mail.box("ana")]


def owed(team: Pair) -> int:
    """Return the number of reports that the member has not delivered yet."""
    return len(team.b.rig.hub.state.team.reports)


@pytest.mark.parametrize("command", [OVERRIDE, edit("login")], ids=["override", "edit"])
def test_a_report_waits_for_an_unreachable_owner_and_is_delivered_once(
    team: Pair, command: RecordOverride | RecordEvent
) -> None:
    """That holds even if the owner's answer is lost. After delivery, a replay of the journal has no report left."""

    async def turn() -> None:
        team.way.closed = True
        team.b.rig.answer(command)
        await delivered(team)
        assert owed(team) == 1 and told(team) == []
        team.way.closed, team.way.lose = False, 2
        await delivered(team)
        assert owed(team) == 1 and len(told(team)) == 1
        team.a.rig.clock.at += 1200
        await delivered(team)
        assert owed(team) == 0 and len(told(team)) == 1 and "b/ben" in told(team)[0]

    asyncio.run(turn())
    with closing(Journal(team.b.rig.journal.path.rpartition("/")[0])) as journal:
        assert len(journal.replay().team.reports) == 0


def test_a_report_stays_in_the_journal_until_it_is_delivered(team: Pair) -> None:
    """This override was spooled while the member's own hub was down."""
    directory = Path(team.b.directory) / "overrides"
    directory.mkdir()
    body = {
        "agent": "ben",
        "namespace": NAMESPACE,
        "worktree": "wt:1",
        "paths": ["src/a.py"],
        "reason_text": "it burns",
    }
    (directory / "1.json").write_bytes(msgspec.json.encode(body | {"spooled_at": 7.0}))
    ingest(str(directory), team.b.rig.hub.transact)
    with closing(Journal(team.b.rig.journal.path.rpartition("/")[0])) as journal:
        kept = journal.replay().team.reports
    assert list(kept.items()) == list(team.b.rig.hub.state.team.reports.items()) != []
    asyncio.run(delivered(team))
    assert len(told(team)) == 1 and owed(team) == 0


def test_a_member_records_a_hooks_repeated_override_report_once(team: Pair) -> None:
    """The change has already happened, so even a hub that does not own the namespace must record it."""
    body = {
        "agent": "ben",
        "namespace": NAMESPACE,
        "worktree": "wt:1",
        "paths": ["src/a.py"],
        "reason_text": "it burns",
    }
    for _ in range(2):
        answer = asyncio.run(team.b.ask("/v2/overrides", body, idempotency_key="k"))
        assert answer.status_code == 200
        team.b.rig.clock.at += 100
    assert owed(team) == 1


def test_an_invalid_report_does_not_block_later_ones(team: Pair) -> None:
    """A report that is refused for its content is dropped. Reports wait while the member is not authorized."""

    async def turn() -> None:
        team.b.rig.answer(edit(" "))
        team.b.rig.answer(OVERRIDE)
        team.a.knows_of(NAMESPACE, Namespace(owner="a"))
        await delivered(team)
        assert owed(team) == 2
        team.a.knows_of(NAMESPACE, Namespace(owner="a", members=("b",)))
        await delivered(team)
        assert owed(team) == 0 and len(told(team)) == 1

    asyncio.run(turn())


def test_leaving_a_team_drops_its_pending_reports(team: Pair) -> None:
    team.way.closed = True
    team.b.rig.answer(OVERRIDE)
    team.b.knows(HubFile(id="b"))
    team.b.rig.answer(RecordEvent(NamespaceFreed(at=0.0, namespace=NAMESPACE)))
    asyncio.run(delivered(team))
    assert owed(team) == 0


def test_the_owner_queues_no_report_for_its_own_override(team: Pair) -> None:
    team.a.rig.answer(OVERRIDE)
    assert owed(team) == 0 and len(team.a.rig.hub.state.team.reports) == 0

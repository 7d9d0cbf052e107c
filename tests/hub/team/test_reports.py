"""What went in against claims of another hub's: told to its holders once, however long that hub was away."""

from __future__ import annotations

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
    """Ben changed what ana holds for that task."""
    place = {"namespace": NAMESPACE, "worktree": "wt:1"}
    holders = (Holder(NAMESPACE, task_id, "a/ana"),)
    return RecordEvent(
        ForeignEditSeen(at=0.0, agent="ben", **place, paths=("src/a.py",), paths_total=1, holders=holders)
    )


@pytest.fixture
def team(tmp_path: Path) -> Iterator[Pair]:
    """Agent ana of the owner holds src there."""
    with pair(tmp_path) as made:
        task = {"task_id": "login", "agent": "ana", "namespace": NAMESPACE, "paths": ["src"]}
        assert asyncio.run(made.a.ask("/v2/claim", task)).status_code == 200
        yield made


async def delivered(team: Pair) -> None:
    await team.b.services.reports.send()


def told(team: Pair) -> list[str]:
    return [one.sent.body for one in team.a.rig.hub.state.mail.box("ana")]


def owed(team: Pair) -> int:
    return len(team.b.rig.hub.state.team.reports)


@pytest.mark.parametrize("command", [OVERRIDE, edit("login")], ids=["override", "edit"])
def test_it_waits_for_an_owner_that_is_away_and_is_told_once(team: Pair, command: RecordOverride | RecordEvent) -> None:
    """Also over a restart of the member, and where the owner's answer gets lost."""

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


def test_it_is_in_the_journal_until_it_is_told(team: Pair) -> None:
    """And with it what was spooled while the member's own hub was down."""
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


def test_a_hook_s_own_report_of_it_is_taken_whoever_grants_there(team: Pair) -> None:
    """It went in: a hub that must not grant in the namespace has it on record, and once."""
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


def test_what_the_owner_cannot_take_does_not_keep_the_rest_back(team: Pair) -> None:
    """A report that is refused for what it says is done with; one whose hub may not ask at present waits."""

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


def test_nobody_is_told_of_a_team_that_was_left(team: Pair) -> None:
    """Nothing is owed there any more."""
    team.way.closed = True
    team.b.rig.answer(OVERRIDE)
    team.b.knows(HubFile(id="b"))
    team.b.rig.answer(RecordEvent(NamespaceFreed(at=0.0, namespace=NAMESPACE)))
    asyncio.run(delivered(team))
    assert owed(team) == 0


def test_a_hub_that_grants_itself_owes_nobody(team: Pair) -> None:
    """What it has recorded is told here."""
    team.a.rig.answer(OVERRIDE)
    assert owed(team) == 0 and len(team.a.rig.hub.state.team.reports) == 0

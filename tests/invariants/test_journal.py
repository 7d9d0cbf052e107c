"""Durability, replay and at-most-once on a real journal, by invariant."""

import os
import shutil
import sqlite3
import threading
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest

from synapse_git.base.constants import IDEMPOTENCY_RETENTION_SECONDS
from synapse_hub.core.commands import ExpireDue, ProbeJournal, RecordEvent, RecordOverride
from synapse_hub.core.events import GuardDenied, Holder
from synapse_hub.core.state import State
from synapse_hub.journal.journal import Journal, JournalBroken
from synapse_hub.journal.rows_and_snapshots import Record, chain
from synapse_hub.journal.sqlite_store import SqliteStore
from synapse_hub.writer import Answered
from tests.hub.services import FakeClock, give, keyed, running, take
from tests.invariants.failing_store import FailingStore, wait_until_granting


@pytest.fixture(params=["sqlite", "postgres"])
def engine(request: pytest.FixtureRequest) -> str:
    """The address of the journal's PostgreSQL database, or '' for a SQLite file."""
    return request.getfixturevalue("database") if request.param == "postgres" else ""


class SlowStore(SqliteStore):
    """A store whose appends block after `hold`, until ``go_on`` is set."""

    entered = threading.Event()
    go_on = threading.Event()
    slow = False

    @classmethod
    def hold(cls) -> None:
        cls.slow = True
        cls.entered.clear()
        cls.go_on.clear()

    def append(self, records: Sequence[Record]) -> None:
        if SlowStore.slow:
            self.entered.set()
            assert self.go_on.wait(10)
        super().append(records)


def test_inv_ja_1_nothing_is_visible_before_its_event_is_committed(tmp_path: Path, engine: str) -> None:
    """While an append is in flight, readers see the state before it."""
    SlowStore.hold()
    with running(tmp_path, open_store=SlowStore, database=engine) as rig:
        got: list[Answered] = []
        rig.hub.submit(take("t1"), got.append)
        assert SlowStore.entered.wait(10)
        assert not rig.hub.state.claims and not got
        SlowStore.slow = False
        SlowStore.go_on.set()
        rig.answer(ProbeJournal())
        assert rig.hub.state.claims and got


def test_inv_ja_2_a_failed_append_publishes_nothing_and_answers_unknown(tmp_path: Path, engine: str) -> None:
    """The answer is JOURNAL_UNAVAILABLE (503), nothing is granted, and the task is free after the recovery."""
    with running(tmp_path, open_store=FailingStore, database=engine) as rig:
        FailingStore.fail = "before"
        assert rig.reason(keyed(take("t1"))) == "JOURNAL_UNAVAILABLE"
        rig.answer(wait_until_granting(rig.hub))
        assert not rig.hub.state.claims
        assert rig.answer(take("t1", "ben"))["owner"] == "ben"


def test_inv_ja_2_a_commit_that_raised_but_happened_is_found_on_the_disk(tmp_path: Path, engine: str) -> None:
    """After the recovery the claim exists, and a retry with its key gets the original answer."""
    with running(tmp_path, open_store=FailingStore, database=engine) as rig:
        FailingStore.fail = "after"
        assert rig.reason(keyed(take("t1"))) == "JOURNAL_UNAVAILABLE"
        rig.answer(wait_until_granting(rig.hub))
        assert rig.hub.state.claims["", "t1"].holder == "ana"
        assert rig.answer(keyed(take("t1")))["replayed"] is True
        assert rig.reason(take("t1", "ben")) == "LEASE_LIVE"
    assert engine or (tmp_path / "journal.db.suspect").exists()


def test_inv_ja_3_queued_commands_are_committed_before_the_hub_stops(tmp_path: Path, engine: str) -> None:
    """This holds even if no caller waits for the answer."""
    with running(tmp_path, database=engine) as rig:
        for number in range(50):
            rig.hub.submit(take(f"t{number}", paths=(f"d{number}",)), lambda _: None)
    with running(tmp_path, database=engine) as rig:
        assert len(rig.hub.state.claims) == 50


def test_inv_ja_4_claims_are_committed_in_wal_mode_with_full_sync(tmp_path: Path) -> None:
    """The settings are read back from SQLite itself."""
    told: list[str] = []
    with running(tmp_path) as rig:
        store = rig.journal._store
        assert isinstance(store, SqliteStore)
        assert store._connection.execute("PRAGMA journal_mode").fetchone() == ("wal",)
        store._connection.set_trace_callback(told.append)
        rig.answer(take("t1"))
        assert store._connection.execute("PRAGMA synchronous").fetchone() == (2,)
    assert "COMMIT" in told


def test_inv_rr_1_replay_rebuilds_claims_keys_and_epochs(tmp_path: Path, engine: str) -> None:
    with running(tmp_path, database=engine) as rig:
        rig.answer(take("t1"))
        rig.answer(keyed(take("t2", paths=("docs",))))
        rig.answer(take("t3", paths=("x",)))
        rig.answer(give("t3"))
        rig.reason(take("t4", "ben"))
        before = rig.hub.state
    with running(tmp_path, database=engine) as rig:
        assert rig.hub.state == before
        assert rig.answer(take("t9", paths=("y",)))["epoch"] == before.epoch + 1


def test_inv_rr_1_a_lease_that_ran_out_meanwhile_is_over_after_the_restart(tmp_path: Path, engine: str) -> None:
    """Expiry does not need a running hub."""
    clock = FakeClock()
    with running(tmp_path, clock, database=engine) as rig:
        rig.answer(take("t1", ttl_s=30.0))
    clock.at += 30
    with running(tmp_path, clock, database=engine) as rig:
        rig.answer(take("t2", "ben"))


def test_inv_rr_3_recording_denials_and_overrides_changes_no_claim(tmp_path: Path, engine: str) -> None:
    """The records survive a restart."""
    with running(tmp_path, database=engine) as rig:
        rig.answer(take("t1"))
        claims = rig.hub.state.claims
        seen: dict[str, Any] = {"agent": "ben", "namespace": "", "worktree": "wt:1", "paths": ("src/a",)}
        holders = (Holder("", "t1", "ana"),)
        rig.answer(RecordEvent(GuardDenied(at=0.0, **seen, action="commit", paths_total=1, holders=holders)))
        rig.answer(RecordOverride(**seen, action="commit", reason_text="urgent"))
        rig.reason(take("t2", "ben"))
        assert rig.hub.state.claims == claims
    with running(tmp_path, database=engine) as rig:
        assert rig.hub.state.claims == claims
        kinds = [record.kind for record in rig.journal._store.replay(0) if record.kind != "message_sent"]
        assert kinds == ["claim_granted", "guard_denial", "guard_override", "claim_denial"]


def test_identical_denials_within_a_minute_are_recorded_once(tmp_path: Path) -> None:
    """This keeps a loop from flooding the journal. After a minute, the denial is recorded again."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        rig.answer(take("t1"))
        for _ in range(10):
            rig.reason(take("t2", "ben"))
        assert rig.hub.state.seq == 3  # the grant, the denial, a message to ana
        rig.reason(take("t2", "ben", ("src/other",)))
        assert rig.hub.state.seq == 4
        clock.at += 60
        rig.reason(take("t2", "ben"))
        assert rig.hub.state.seq == 5


def test_repeated_overrides_are_recorded_per_commit_but_once_for_edits(tmp_path: Path) -> None:
    """Commits with the same reason are recorded separately, however quickly they follow each other."""
    override = RecordOverride(
        agent="ben", namespace="", worktree="wt:1", action="commit", paths=("src/a",), reason_text="outage"
    )
    with running(tmp_path, FakeClock()) as rig:
        for _ in range(3):
            assert rig.answer(override)["recorded"]
        assert rig.hub.state.seq == 3
        for _ in range(3):
            assert rig.answer(msgspec.structs.replace(override, action="edit"))["recorded"]
        assert rig.hub.state.seq == 4


def test_inv_cr_1_a_retry_applies_once_even_after_a_restart(tmp_path: Path, engine: str) -> None:
    """The retry gets the first answer, marked as replayed, and changes neither the state nor the epoch."""
    with running(tmp_path, database=engine) as rig:
        first = rig.answer(keyed(take("t1")))
        assert rig.answer(keyed(take("t1"))) == {**first, "replayed": True}
        rig.answer(keyed(give("t1")))
    with running(tmp_path, database=engine) as rig:
        assert rig.answer(keyed(take("t1"))) == {**first, "replayed": True}
        assert not rig.hub.state.claims


def test_inv_cr_1_an_idempotency_key_is_scoped_to_its_sender_and_verb(tmp_path: Path) -> None:
    """Within that scope, a different request with the same key is a conflict."""
    with running(tmp_path) as rig:
        rig.answer(keyed(take("t1"), key="same"))
        assert rig.answer(keyed(take("t2", "ben", ("docs",)), key="same"))["owner"] == "ben"
        rig.answer(keyed(give("t1"), key="same"))
        assert rig.reason(keyed(take("t1"), key="same", digest="other")) == "IDEMPOTENCY_CONFLICT"


def test_inv_cr_1_refusals_are_decided_anew(tmp_path: Path) -> None:
    """A refusal is not stored under its idempotency key, so a retry can succeed."""
    with running(tmp_path) as rig:
        rig.answer(take("t1"))
        assert rig.reason(keyed(take("t2", "ben"))) == "SCOPE_CONFLICT"
        rig.answer(give("t1"))
        assert "replayed" not in rig.answer(keyed(take("t2", "ben")))


def test_idempotency_keys_are_dropped_after_a_day(tmp_path: Path, engine: str) -> None:
    clock = FakeClock()
    with running(tmp_path, clock, database=engine) as rig:
        rig.answer(keyed(take("t1"), key="old"))
        clock.at += IDEMPOTENCY_RETENTION_SECONDS
        rig.answer(keyed(take("t2", paths=("docs",)), key="new"))
        assert len(rig.hub.state.answers) == 1


def test_queued_commands_are_committed_as_one_batch_despite_refusals(tmp_path: Path, engine: str) -> None:
    """Each command is decided on the state that the previous one has left."""
    SlowStore.hold()
    with running(tmp_path, open_store=SlowStore, database=engine) as rig:
        got: list[Answered] = []
        rig.hub.submit(take("t0", paths=("z",)), got.append)
        assert SlowStore.entered.wait(10)
        for agent in ("ana", "ben", "cyd"):
            rig.hub.submit(take(f"t-{agent}", agent, ("src",)), got.append)
        rig.hub.submit(take("t-dee", "dee", ("docs",)), got.append)
        SlowStore.slow = False
        SlowStore.go_on.set()
        rig.answer(ProbeJournal())
        granted = [type(answered.outcome).__name__ for answered in got]
        assert granted == ["Decided", "Decided", "Refusal", "Refusal", "Decided"]
        batches = [record.batch for record in rig.journal._store.replay(1)]
        assert len(batches) == 6 and len(set(batches)) == 1


def damaged(directory: Path, statement: str) -> None:
    with closing(sqlite3.connect(directory / "journal.db")) as connection, connection:
        connection.execute(statement)


@pytest.fixture
def written(tmp_path: Path) -> Path:
    """A directory with a journal of five events."""
    with running(tmp_path) as rig:
        for number in range(5):
            rig.answer(take(f"t{number}", paths=(f"d{number}",)))
    return tmp_path


@pytest.mark.parametrize(
    "statement",
    [
        "UPDATE events SET body = replace(body, '\"ana\"', '\"eve\"') WHERE seq = 3",
        "UPDATE events SET hash = zeroblob(32) WHERE seq = 3",
        "DELETE FROM events WHERE seq = 3",
        "DELETE FROM events WHERE seq = 5",
        "DELETE FROM events",
        "UPDATE events SET kind = 'claim_released' WHERE seq = 3",
        "UPDATE events SET incarnation = 2 WHERE seq = 3",
    ],
)
def test_an_altered_journal_is_rejected(written: Path, statement: str) -> None:
    """The hash chain and the high-water mark together detect each changed or deleted row."""
    damaged(written, statement)
    with pytest.raises(JournalBroken):
        replayed(written)


def replayed(directory: Path) -> State:
    journal = Journal(str(directory))
    try:
        return journal.replay()
    finally:
        journal.close()


def test_a_journal_replaced_by_an_older_copy_is_rejected(
    written: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    """Otherwise the hub would issue the same epochs twice."""
    copy = tmp_path_factory.mktemp("copy") / "journal.db"
    shutil.copy(written / "journal.db", copy)
    with running(written) as rig:
        rig.answer(take("later", paths=("x",)))
    shutil.copy(copy, written / "journal.db")
    with pytest.raises(JournalBroken, match="acknowledged"):
        replayed(written)


@pytest.mark.parametrize("name", ["journal.db", "journal.mark"])
def test_a_missing_journal_or_mark_file_is_an_error(written: Path, name: str) -> None:
    """The hub must not silently start from an empty state."""
    os.unlink(written / name)
    with pytest.raises(JournalBroken):
        replayed(written)


def test_a_wal_that_vanished_is_noticed(tmp_path: Path) -> None:
    """SQLite itself opens such a file without a complaint."""
    with running(tmp_path) as rig:
        rig.answer(take("t1"))
        shutil.copytree(tmp_path, tmp_path / "seen", ignore=shutil.ignore_patterns("seen", "journal.db-*"))
    with pytest.raises(JournalBroken):
        replayed(tmp_path / "seen")


def test_a_torn_mark_falls_back_to_the_other_slot(written: Path) -> None:
    """One slot is always intact, and a mark that lags behind its journal is harmless."""
    before = replayed(written)
    raw = bytearray((written / "journal.mark").read_bytes())
    for at in (5, 512 + 5):
        torn = bytearray(raw)
        torn[at] ^= 0xFF
        (written / "journal.mark").write_bytes(torn)
        assert replayed(written) == before
    (written / "journal.mark").write_bytes(b"\0" * 1024)
    with pytest.raises(JournalBroken):
        replayed(written)


def test_an_unknown_kind_of_event_stops_the_replay(written: Path) -> None:
    """The hub must not run on a newer version's journal that it understands only in part."""
    with closing(SqliteStore(str(written / "journal.db"))) as store:
        *_, last = store.replay(0)
        fields = (last.seq + 1, last.incarnation, "batch", "from_the_future", b'{"kind": "from_the_future"}')
        store.append([Record(*fields, chain(last.hash, *fields))])
    with pytest.raises(JournalBroken, match="unknown kind from_the_future"):
        replayed(written)


def test_the_journal_and_its_mark_are_0600(written: Path) -> None:
    for name in ("journal.db", "journal.mark"):
        assert (written / name).stat().st_mode & 0o777 == 0o600


def test_sweeping_a_thousand_due_leases_leaves_none(tmp_path: Path, engine: str) -> None:
    """The sweep works in chunks, so that no command has to wait for all of it."""
    clock = FakeClock()
    with running(tmp_path, clock, database=engine) as rig:
        for number in range(1000):
            rig.answer(take(f"t{number}", "ana", (f"d{number}",), principal=f"uid:{number}", ttl_s=30.0))
        clock.at += 31
        rig.answer(ProbeJournal())
        pause = threading.Event()
        for _ in range(300):
            if not rig.hub.state.claims:
                break
            pause.wait(0.02)
            rig.answer(ExpireDue(tasks=()))
        assert not rig.hub.state.claims

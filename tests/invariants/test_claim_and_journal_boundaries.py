"""Checks in the claim rules and the journal whose removal no other test would notice.

Each test uses the smallest case in which its check makes a difference.
"""

import os
import shutil
import sqlite3
import sys
import threading
import time
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest

from synapse_git.base import repo_paths
from synapse_git.base.constants import MAX_CLAIMS_PER_AGENT, MAX_DECLARED_PATHS
from synapse_hub import clock as clock_module
from synapse_hub.core.commands import ExpireDue, HandOff, Heartbeat, RecordEvent, SaveCheckpoint
from synapse_hub.core.decide import decide
from synapse_hub.core.events import LeaseExtended
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State, apply, apply_all
from synapse_hub.core.verdict import Query, Verdict
from synapse_hub.journal import export_and_repair, journal
from synapse_hub.journal.export_and_repair import import_journal
from synapse_hub.journal.journal import Journal, JournalBroken, MarkFile, checked
from synapse_hub.journal.rows_and_snapshots import GENESIS, capture, chain, restore, seal
from synapse_hub.waiting_claims import Deadline, DueLeases, WaitQueue
from synapse_hub.writer import Hub
from tests.hub.services import FakeClock, give, keyed, running, take
from tests.invariants.failing_store import FailingStore, wait_until_granting

TASK: dict[str, Any] = {"agent": "ana", "namespace": "", "task_id": "t1"}


def after(state: State, command: Any, now: float) -> State:
    """Return the state after ``command``."""
    return apply_all(state, decide(state, command, now).events)


def kinds(state: State, command: Any, now: float) -> list[str]:
    """Return the types of the events that ``command`` would cause."""
    return [type(event).__name__ for event in decide(state, command, now).events]


def test_composed_and_decomposed_accents_fold_to_the_same_path() -> None:
    """macOS treats both spellings as the same file name."""
    assert (
        repo_paths.fold("e\u0301", case=False, compose=True)
        == "\u00e9"
        == repo_paths.fold("E\u0301", case=True, compose=True)
    )


def test_inv_me_5_a_renewal_by_another_principal_is_charged_to_it(tmp_path: Path) -> None:
    """A renewal is exempt from the quota only if the claim already counts against that principal."""
    with running(tmp_path) as rig:
        for number in range(MAX_CLAIMS_PER_AGENT):
            rig.answer(take(f"b{number}", "ben", (f"b{number}",), principal="uid:2"))
        rig.answer(take("t1"))
        assert rig.reason(take("t1", principal="uid:2")) == "QUOTA_EXCEEDED"


def test_inv_cr_3_a_takeover_inherits_the_checkpoint_of_an_unswept_expired_lease() -> None:
    """The expiry is recorded before the new grant."""
    state = after(State(), take("t1", ttl_s=30.0), 0.0)
    state = after(state, SaveCheckpoint(**TASK, data="half"), 1.0)
    assert kinds(state, take("t1", "ben", ("elsewhere",)), 30.0) == ["LeaseExpired", "ClaimGranted", "MessageSent"]
    assert after(state, take("t1", "ben"), 30.0).claims["", "t1"].checkpoint == "half"


def test_widening_stops_at_the_limit() -> None:
    """Neither half of the paths exceeds the limit, but both together do."""
    half = MAX_DECLARED_PATHS // 2 + 1
    state = after(State(), take("t1", paths=tuple(f"a{number}" for number in range(half))), 0.0)
    outcome = decide(state, take("t1", paths=tuple(f"b{number}" for number in range(half)), add=True), 1.0)
    assert isinstance(outcome, Refusal) and outcome.reason == "INVALID_SCOPE"


def test_inv_ef_2_past_and_future_epochs_are_both_stale() -> None:
    state = after(State(), take("t1"), 0.0)
    for epoch in (0, 2):
        outcome = decide(state, give("t1", "ana", epoch), 1.0)
        assert isinstance(outcome, Refusal) and outcome.reason == "STALE_EPOCH"


def test_inv_cr_2_a_handoff_starts_the_lease_anew() -> None:
    """The recipient gets the lease's full length."""
    state = after(after(State(), take("t1", ttl_s=100.0), 0.0), HandOff(**TASK, to="ben"), 60.0)
    assert state.claims["", "t1"].lease_expires_at == 160.0


def test_a_heartbeat_extends_the_lease() -> None:
    state = after(after(State(), take("t1", ttl_s=100.0), 0.0), Heartbeat(agent="ana"), 60.0)
    assert state.claims["", "t1"].lease_expires_at == 160.0


def test_inv_ll_4_a_renewal_with_other_paths_frees_the_old_ones() -> None:
    state = after(after(State(), take("t1", paths=("a",)), 0.0), take("t1", paths=("b",)), 1.0)
    assert kinds(state, take("t2", "ben", ("a",)), 2.0) == ["ClaimGranted"]
    assert kinds(state, take("t2", "ben", ("b",)), 2.0) == ["ClaimDenied", "MessageSent"]


def test_inv_cr_1_a_new_idempotency_key_does_not_evict_one_younger_than_a_day(tmp_path: Path) -> None:
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        rig.answer(keyed(take("t1"), key="first"))
        clock.at += 86_399
        rig.answer(keyed(take("t2", paths=("docs",)), key="second"))
        assert rig.answer(keyed(take("t1"), key="first"))["replayed"] is True


def test_a_change_to_another_agents_claim_is_refused_and_recorded_once() -> None:
    """The verdict is a refusal, not a warning. The same refusal within a minute is not recorded again."""
    state = after(State(), take("t1"), 0.0)
    verdict = Verdict(state, Query("ben", "", "wt:1", "commit"), 1.0)
    verdict.judge(["src/a"])
    assert verdict.word == "refuse"
    denial = RecordEvent(verdict.evidence())
    assert kinds(state, denial, 1.0) == ["GuardDenied", "MessageSent"]
    assert kinds(after(state, denial, 1.0), denial, 2.0) == []


def test_inv_ll_1_the_hubs_clock_never_goes_back(tmp_path: Path) -> None:
    """A later decision never has an earlier time, even if the underlying clock goes back."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        first = rig.hub.transact(take("t1")).now
        clock.at -= 100
        assert rig.hub.transact(take("t2", paths=("docs",))).now == first == rig.hub.now()


def test_a_claim_waits_only_if_its_refusal_is_temporary() -> None:
    """An invalid scope stays invalid, so it is refused at once."""
    room = WaitQueue[int]()
    deadline = Deadline(100.0, lambda: True)
    refusal = Refusal("INVALID_SCOPE", "no paths")
    assert room.admit(1, take("t1", "ana"), deadline, refusal, 0.0) is refusal and len(room) == 0
    assert room.admit(1, take("t1", "ana"), deadline, Refusal("LEASE_LIVE", "held"), 0.0) is None


def test_inv_ll_2_an_extended_lease_is_swept_at_its_new_end_and_not_before() -> None:
    """The queue entry for the original end is put back with the new end."""
    state = after(State(), take("t1", ttl_s=100.0), 0.0)
    due = DueLeases(state)
    state = apply(state, LeaseExtended(at=60.0, namespace="", task_id="t1", lease_expires_at=160.0))
    assert due.pop_expired(state, 100.0, 9) == [] and due.next_at() == 160.0
    assert due.pop_expired(state, 160.0, 9) == [("", "t1")] and due.next_at() is None


@pytest.mark.skipif(sys.platform != "linux", reason="elsewhere the monotonic clock counts sleep")
def test_the_hubs_clock_counts_time_while_the_machine_is_suspended(monkeypatch: pytest.MonkeyPatch) -> None:
    """CLOCK_MONOTONIC stands still while the machine is suspended."""
    asked: list[int] = []

    def gettime(number: int) -> float:
        asked.append(number)
        return 1.0

    monkeypatch.setattr(time, "clock_gettime", gettime)
    clock_module.boot_seconds()
    assert asked == [time.CLOCK_BOOTTIME]


def granted(now: float = 0.0) -> Any:
    return decide(State(), take("t1"), now).events[0]


def test_a_missing_event_is_detected_even_if_the_hash_chain_is_intact() -> None:
    """The row was left out before the hashes were computed."""
    first = seal(granted(), 1, 1, "b", GENESIS)
    third = seal(granted(), 3, 1, "b", first.hash)
    with pytest.raises(JournalBroken, match="event 2 is missing"):
        list(checked(iter([first, third]), 0, GENESIS))


def test_a_rows_hash_depends_on_the_previous_hash() -> None:
    """Otherwise rows could be swapped unnoticed."""
    assert chain(GENESIS, 1, 1, "b", "k", b"{}") != chain(b"\1" * 32, 1, 1, "b", "k", b"{}")


def test_another_hubs_journal_of_the_same_length_is_rejected(tmp_path: Path) -> None:
    """The mark file stores the hash of the last row."""
    for name in ("one", "other"):
        (tmp_path / name).mkdir()
        with running(tmp_path / name) as rig:
            rig.answer(take("t1", paths=(name,)))
    shutil.copy(tmp_path / "other/journal.db", tmp_path / "one/journal.db")
    with pytest.raises(JournalBroken, match="another journal"):
        replayed(tmp_path / "one")


def replayed(directory: Path) -> State:
    opened = Journal(str(directory))
    try:
        return opened.replay()
    finally:
        opened.close()


@pytest.fixture
def three(tmp_path: Path) -> Path:
    """A directory with a journal of three events."""
    with running(tmp_path) as rig:
        for number in range(3):
            rig.answer(take(f"t{number}", paths=(f"d{number}",)))
    return tmp_path


def test_a_deleted_journal_is_not_recreated(three: Path) -> None:
    """Even an empty file would look like a new journal the next time it is opened."""
    os.unlink(three / "journal.db")
    with pytest.raises(JournalBroken, match="is gone"):
        Journal(str(three))
    assert not (three / "journal.db").exists()


def test_an_event_of_a_newer_version_is_refused_with_advice_to_upgrade(three: Path) -> None:
    """The event's hash is valid, but its kind is unknown."""
    with closing(sqlite3.connect(three / "journal.db")) as connection, connection:
        last = connection.execute("SELECT hash FROM events WHERE seq = 3").fetchone()[0]
        digest = chain(last, 4, 1, "b", "from_the_future", b"{}")
        connection.execute("INSERT INTO events VALUES (4, 1, 'b', 'from_the_future', '{}', ?)", (digest,))
    with pytest.raises(JournalBroken, match=r"from_the_future: a newer synapse-git.*Upgrade"):
        replayed(three)


def test_a_torn_slot_of_the_mark_file_is_ignored(three: Path) -> None:
    """The checksum reveals that one digit of the slot's ``seq`` has changed."""
    path = three / "journal.mark"
    marks = MarkFile(str(path))
    newest = marks.read()
    assert newest is not None
    marks.write(msgspec.structs.replace(newest, turn=newest.turn + 1))
    raw = path.read_bytes()
    start = 512 * ((newest.turn + 1) % 2)
    path.write_bytes(raw[:start] + raw[start : start + 512].replace(b'"seq":3', b'"seq":9') + raw[start + 512 :])
    assert marks.read() == newest
    marks.close()


def test_nothing_is_compacted_while_there_is_only_one_snapshot(three: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """If that snapshot were damaged, the earlier rows would be the only copy of the state."""
    monkeypatch.setattr(journal, "KEPT_EVENTS", 0)
    opened = Journal(str(three))
    state = opened.replay()
    opened.keep(capture(state, opened.head))
    assert not opened.compact()
    assert len(list(opened._store.replay(0))) == 3
    opened.keep(capture(state, opened.head))
    opened.close()


def test_inv_ef_1_a_snapshot_without_claims_keeps_the_epoch() -> None:
    """Without claims, the epoch cannot be derived from anything else."""
    state = after(after(State(), take("t1"), 0.0), give("t1"), 1.0)
    assert restore(capture(state, b"")).epoch == state.epoch == 1


def test_inv_ef_1_an_import_skips_many_epochs_if_mark_and_last_events_are_lost(three: Path) -> None:
    """It is then unknown which epochs were issued."""
    os.unlink(three / "journal.mark")
    with closing(sqlite3.connect(three / "journal.db")) as connection, connection:
        connection.execute("DELETE FROM events WHERE seq > 1")
    import_journal(str(three), "")
    with running(three) as rig:
        assert rig.answer(take("new", paths=("x",)))["epoch"] > 1000


def test_an_export_whose_head_was_altered_is_not_imported(three: Path) -> None:
    """The rows are consistent, but the export's summary of them is not."""
    export_and_repair.export(str(three), str(three / "out"))
    whole = (three / "out").read_bytes()
    bad = whole.replace(b'"epoch":3', b'"epoch":1', 1)
    assert bad != whole
    (three / "bad").write_bytes(bad)
    with pytest.raises(export_and_repair.ArchiveError, match="altered"):
        import_journal(str(three), str(three / "bad"))


def test_waiting_claims_are_retried_after_a_failed_append(tmp_path: Path) -> None:
    """The append may have reached the disk and freed the paths, which shows only after the recovery."""
    with running(tmp_path, open_store=FailingStore) as rig:
        rig.answer(take("t1"))
        got: list[Any] = []
        rig.hub.submit(take("t2", "ben"), got.append, Deadline(rig.clock.at + 1000, lambda: True))
        rig.do(ExpireDue(tasks=()))
        FailingStore.fail = "after"
        assert rig.reason(give("t1")) == "JOURNAL_UNAVAILABLE"
        rig.answer(wait_until_granting(rig.hub))
        rig.do(ExpireDue(tasks=()))
        rig.do(ExpireDue(tasks=()))
        assert got and got[0].outcome.answer["owner"] == "ben"


def test_a_bug_in_the_writer_ends_the_hub_instead_of_leaving_everyone_waiting(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The writer calls ``on_bug``, with which the hub's creator ends the process."""
    told = threading.Event()
    monkeypatch.setattr(threading, "excepthook", lambda _: None)
    log = Journal(str(tmp_path))
    hub = Hub(log, FakeClock(), state=log.replay(), on_bug=told.set)
    hub.start()
    hub.submit(SaveCheckpoint(**TASK, data=object()), lambda _: None)
    hub.submit(None, lambda _: None)  # type: ignore[arg-type]  # a bug is what is tried
    assert told.wait(10)
    hub._writer.join(10)
    log.close()


def test_inv_ll_1_an_agents_own_expired_claim_covers_nothing() -> None:
    """From the instant of expiry, the path is unclaimed for its former holder too."""
    state = after(State(), take(ttl_s=60.0), 0.0)
    for now, unclaimed in ((59.9, 0), (60.0, 1)):
        verdict = Verdict(state, Query("ana", "", "wt:1", "commit", "refuse"), now)
        verdict.judge(["src/a.py"])
        assert (verdict.unclaimed.total, len(verdict.to_extend())) == (unclaimed, 0 if unclaimed else 1)

"""The hub's collections stay within their limits, both live and after a replay. Spec: INV-RR-2."""

from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from synapse_git.base import constants
from synapse_hub.core import decide, state
from synapse_hub.core.commands import SaveCheckpoint
from synapse_hub.journal.journal import Journal
from synapse_hub.journal.rows_and_snapshots import capture, restore
from tests.hub.services import FakeClock, give, keyed, running, take


def test_inv_rr_2_new_idempotency_keys_are_refused_at_the_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No key is dropped before it is a day old. Commands without a key still work."""
    monkeypatch.setattr(decide, "MAX_IDEMPOTENCY_KEYS", 3)
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        for number in range(3):
            rig.answer(keyed(take(f"t{number}", paths=(f"d{number}",)), key=f"k{number}"))
        assert rig.reason(keyed(take("t3", paths=("x",)), key="k3")) == "QUOTA_EXCEEDED"
        assert rig.answer(keyed(take("t0", paths=("d0",)), key="k0"))["replayed"]
        rig.answer(take("t3", paths=("x",)))
        clock.at += 86_400
        rig.answer(keyed(take("t4", paths=("y",)), key="k4"))


def test_inv_rr_2_releases_have_room_beyond_the_bound(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """That reserve is limited too, and using it drops no other key."""
    for module in (decide, constants):
        monkeypatch.setattr(module, "MAX_IDEMPOTENCY_KEYS", 3)
        monkeypatch.setattr(module, "RESERVED_RELEASE_KEYS", 2)
    claims = [keyed(take(task, paths=(task,)), key=task) for task in "abcd"]
    releases = [replace(keyed(give(task), key=task), verb="release") for task in "abc"]
    applied, clock = [*claims[:3], *releases[:2]], FakeClock()
    with running(tmp_path, clock) as rig:
        for command in applied:
            rig.answer(command)
        assert rig.reason(releases[2]) == "QUOTA_EXCEEDED"
    clock.at += 22 * 3600
    with running(tmp_path, clock) as rig:
        assert all(rig.answer(command)["replayed"] for command in applied)
        assert "Try again in 2 h" in rig.hub.transact(claims[3]).outcome.fix


def test_inv_rr_2_keys_dated_in_the_far_future_are_dropped_to_make_room(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They were stored while the clock was decades ahead, and would otherwise not expire until then."""
    for module in (decide, constants):
        monkeypatch.setattr(module, "MAX_IDEMPOTENCY_KEYS", 3)
    with running(tmp_path, FakeClock(4_000_000_000.0)) as rig:
        for number in range(3):
            rig.answer(keyed(take(f"t{number}", paths=(f"d{number}",)), key=f"k{number}"))
    with running(tmp_path, FakeClock(1_800_000_000.0)) as rig:
        rig.answer(keyed(take("t3", paths=("x",)), key="k3"))
        assert rig.answer(keyed(take("t3", paths=("x",)), key="k3"))["replayed"]
        assert len(rig.hub.state.answers) == 3


def test_inv_rr_2_remembered_denials_names_and_checkpoints_are_bounded(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The oldest entry is dropped first. A replay or a snapshot keeps no more entries than the live state."""
    for name in ("MAX_REMEMBERED_DENIALS", "MAX_REMEMBERED_NAMES", "MAX_RETAINED_CHECKPOINTS"):
        monkeypatch.setattr(constants, name, 5)
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        for number in range(12):
            agent, task = f"a{number}", f"t{number}"
            rig.answer(take(task, agent, (f"d{number}",), ttl_s=30.0))
            rig.answer(SaveCheckpoint(agent=agent, namespace="", task_id=task, data=number))
            rig.reason(take("other", "eve", (f"d{number}",)))
        clock.at += 30
        rig.answer(take("last", "zed", tuple(f"d{number}" for number in range(12))))
        live = rig.hub.state
    journal = Journal(str(tmp_path))
    replayed = journal.replay()
    journal.close()
    for found in (live, replayed, restore(capture(live, b""))):
        assert sizes(found) == (5, 5, 5)
    assert live.kept_checkpoint(("", "t11")) == 11 and live.kept_checkpoint(("", "t0")) is None


def sizes(found: state.State) -> tuple[int, int, int]:
    return len(found.denials), len(found.principals), len(found.checkpoints)


def test_inv_rr_2_a_checkpoint_outlives_its_claim_for_a_month_at_most(tmp_path: Path) -> None:
    """An older checkpoint is dropped when the next one is retained."""
    clock = FakeClock()
    fields: dict[str, Any] = {"agent": "ana", "namespace": "", "data": 1}
    with running(tmp_path, clock) as rig:
        for task in ("old", "new"):
            rig.answer(take(task, ttl_s=30.0))
            rig.answer(SaveCheckpoint(**fields, task_id=task))
            clock.at += 30
            rig.answer(take("sweep", "ben"))
            rig.answer(give("sweep", "ben"))
            clock.at += 2_592_000
        assert rig.hub.state.kept_checkpoint(("", "old")) is None

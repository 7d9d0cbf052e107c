"""The lease clock is anchored to the system time once per boot, and ignores later changes of it."""

import time
from pathlib import Path

import msgspec
import pytest

from synapse_hub import clock
from synapse_hub.clock import ABSURDLY_AHEAD_S, Anchor, LeaseClock, boot_id, boot_seconds, open_clock


def anchor(directory: Path) -> Anchor:
    return msgspec.json.decode((directory / "clock.json").read_bytes(), type=Anchor)


def test_setting_the_system_clock_changes_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The lease clock is unaffected both while the hub runs and after a restart within the same boot."""
    before = open_clock(str(tmp_path), 0.0)
    assert before.now() == pytest.approx(time.time(), abs=1)
    true = before.now()
    monkeypatch.setattr(time, "time", lambda: 5.0)
    assert before.now() == pytest.approx(true, abs=1)
    assert open_clock(str(tmp_path), 0.0).now() == pytest.approx(true, abs=1)


def test_time_spent_suspended_counts(monkeypatch: pytest.MonkeyPatch) -> None:
    """The lease clock follows the boot clock, which keeps running while the machine is suspended."""
    leases = LeaseClock(Anchor("boot", 100.0, 5000.0))
    monkeypatch.setattr(clock, "boot_seconds", lambda: 160.0)
    assert leases.now() == 5060.0


def test_after_a_reboot_the_clock_never_starts_before_the_last_event(tmp_path: Path) -> None:
    """A new boot anchors at the wall clock, but one that was set back must not revive expired leases."""
    ahead = time.time() + 5000
    (tmp_path / "clock.json").write_bytes(msgspec.json.encode(Anchor("another boot", 1.0, 2.0)))
    assert open_clock(str(tmp_path), ahead).now() == pytest.approx(ahead, abs=1)
    assert anchor(tmp_path).boot_id == boot_id()


def test_a_last_event_in_the_far_future_is_ignored(tmp_path: Path) -> None:
    """A clock that was once years ahead must not freeze every later lease."""
    assert open_clock(str(tmp_path), time.time() + 2 * ABSURDLY_AHEAD_S).now() == pytest.approx(time.time(), abs=1)


def test_a_damaged_anchor_file_is_replaced(tmp_path: Path) -> None:
    """The hub writes the file atomically, so a fragment means that somebody else wrote it."""
    (tmp_path / "clock.json").write_text("{")
    assert open_clock(str(tmp_path), 0.0).now() == pytest.approx(time.time(), abs=1)
    assert boot_seconds() > 0

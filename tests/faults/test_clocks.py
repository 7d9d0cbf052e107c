"""No lease ends early or over a second late when the clock is set, or the machine sleeps or reboots.

The exception is a clock that is set ahead, and corrected by a reboot. The hub takes that for a virtual machine's lost
uptime, and extends leases by at most the time since its last event.
"""

import random
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

from synapse_hub import clock
from synapse_hub.clock import LeaseClock, open_clock
from synapse_hub.core.refusals import Refusal
from synapse_hub.journal.journal import Journal
from synapse_hub.writer import Hub
from tests.faults.scale import long_only, times
from tests.faults.served import Served, ask
from tests.hub.services import take

HOUR, DAY = 3600.0, 86_400.0
SHIFTS = (HOUR, -HOUR, DAY, -DAY)


class Machine:
    """A simulated machine: the true time, and what its wall clock and its boot clock show."""

    def __init__(self) -> None:
        self.true = 1_800_000_000.0
        self.shift = 0.0
        self.booted = self.true - 5000.0
        self.boots = 1

    def wall(self) -> float:
        return self.true + self.shift

    def boot_seconds(self) -> float:
        return self.true - self.booted

    def boot_id(self) -> str:
        return f"boot {self.boots}"


class Bench:
    """A hub on a simulated machine."""

    def __init__(self, directory: Path, machine: Machine) -> None:
        self.directory = directory
        self.machine = machine
        self.hub = self._started()

    def _started(self) -> Hub:
        log = Journal(str(self.directory))
        state = log.replay()
        self.clock = open_clock(str(self.directory), state.last_at)
        hub = Hub(log, self.clock, state=state)
        hub.start()
        return hub

    def happen(self, what: str, seconds: float, chance: random.Random) -> None:
        """Apply the event ``what`` (set, restart, reboot or suspend), and let ``seconds`` pass."""
        machine = self.machine
        match what:
            case "set":
                machine.shift += chance.choice(SHIFTS)
            case "restart":
                self.hub.stop()
                self.hub = self._started()
            case "reboot":
                # A reboot corrects the wall clock. Nothing records how it was set before.
                self.hub.stop()
                machine.shift = 0.0
                machine.boots += 1
                machine.true += seconds
                machine.booted = machine.true - 20.0
                self.hub = self._started()
                return
        # Time passes without the hub reading its clock, as on a suspended machine or in a paused process.
        machine.true += seconds

    def refused(self, agent: str, number: int) -> bool:
        outcome = self.hub.transact(take(f"probe {number}", agent, ("src",), ttl_s=30.0)).outcome
        return isinstance(outcome, Refusal)


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> Machine:
    """A simulated machine whose clocks the hub reads in place of the real ones."""
    made = Machine()
    monkeypatch.setattr(clock, "boot_seconds", made.boot_seconds)
    monkeypatch.setattr(clock, "boot_id", made.boot_id)
    monkeypatch.setattr(time, "time", made.wall)
    return made


def story(directory: Path, machine: Machine, seed: int) -> str:
    """Take a lease, and apply random events before and at its end. Return what went wrong, or ''."""
    chance = random.Random(seed)
    directory.mkdir()
    machine.shift = 0.0
    bench = Bench(directory, machine)
    try:
        ttl = chance.choice([30.0, 600.0, DAY])
        bench.hub.transact(take("lease", "ana", ("src",), ttl_s=ttl))
        end = machine.true + ttl
        events = []
        for _ in range(chance.randrange(1, 5)):
            what = chance.choice(["set", "restart", "reboot", "suspend"])
            events.append(what)
            bench.happen(what, (end - machine.true) * chance.uniform(0, 0.6), chance)
            if machine.true < end - 0.5 and not bench.refused("ben", 0):
                return f"{seed} {events}: over {end - machine.true:.0f} s early"
        overslept = chance.choice([1.0, 1.0, 3 * ttl])
        bench.happen(chance.choice(["set", "suspend"]), end - machine.true + overslept, chance)
        return f"{seed} {events}: still live {overslept:.0f} s late" if bench.refused("ben", 1) else ""
    finally:
        bench.hub.stop()


def test_no_lease_ends_early_or_late(tmp_path: Path, machine: Machine) -> None:
    """The clock is set, the hub restarts, and the machine sleeps or reboots, in random order."""
    found = [story(tmp_path / str(seed), machine, seed) for seed in range(times(100, 2000))]
    assert [one for one in found if one] == []


@pytest.mark.parametrize("is_claimed_first", [True, False])
def test_a_virtual_machines_reboot_keeps_the_rest_of_a_lease(
    tmp_path: Path, machine: Machine, is_claimed_first: bool
) -> None:
    """Its uptime has missed three days while its host slept. Later restarts do not extend the lease again."""
    bench, chance = Bench(tmp_path, machine), random.Random(0)
    lease = take("lease", "ana", ("src",), ttl_s=DAY)
    try:
        if is_claimed_first:
            bench.hub.transact(lease)
        machine.true += 3 * DAY
        machine.booted += 3 * DAY
        if not is_claimed_first:
            bench.hub.transact(lease)
        for what in ("reboot", "restart", "reboot"):
            bench.clock.save_lag()
            bench.happen(what, HOUR, chance)
            assert bench.hub.now() == pytest.approx(machine.wall())
        bench.happen("suspend", DAY - 3 * HOUR - 1, chance)
        assert bench.refused("ben", 0)
        bench.happen("suspend", 2, chance)
        assert not bench.refused("ben", 1)
    finally:
        bench.hub.stop()


@long_only
def test_the_check_catches_leases_that_use_the_wall_clock(
    tmp_path: Path, machine: Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Such leases end early or late when somebody sets the clock."""
    monkeypatch.setattr(LeaseClock, "now", lambda _: machine.wall())
    found = [story(tmp_path / str(seed), machine, seed) for seed in range(40)]
    assert any("early" in one for one in found) and any("late" in one for one in found)


def _in_boot_time(seconds: int) -> list[str]:
    """Return a command prefix that runs a program with its boot clock ``seconds`` ahead."""
    return [shutil.which("unshare") or "unshare", "-T", "--boottime", str(seconds), "--fork", "--kill-child"]


def _may_unshare() -> bool:
    if sys.platform != "linux":
        return False
    try:
        asked = [*_in_boot_time(1), sys.executable, "-c", ""]
        return subprocess.run(asked, capture_output=True, timeout=20, check=False).returncode == 0
    except OSError:
        return False


CLAIM: dict[str, Any] = {"task_id": "t1", "agent": "ana", "worktree": "wt:1", "paths": ["a"], "ttl_s": 3600}


@pytest.mark.skipif(not _may_unshare(), reason="time namespaces cannot be made here")
@pytest.mark.parametrize(("slept", "reason"), [(1800, "SCOPE_CONFLICT"), (3601, "")])
def test_leases_expire_while_the_machine_sleeps(tmp_path: Path, slept: int, reason: str) -> None:
    """A time namespace advances the kernel's real boot clock, as a suspend does."""
    with Served(tmp_path) as hub:
        with hub.line(10.0) as line:
            assert ask(line, "/v2/claim", CLAIM)["http"] == 200
    with Served(tmp_path, before=_in_boot_time(slept)) as hub:
        with hub.line(10.0) as line:
            assert ask(line, "/v2/claim", CLAIM | {"task_id": "t2", "agent": "ben"}).get("reason", "") == reason


@long_only
def test_leases_expire_while_the_hub_is_paused(tmp_path: Path) -> None:
    """After a SIGSTOP that outlasts the lease, the very first request finds the lease expired."""
    with Served(tmp_path) as hub:
        with hub.line(10.0) as line:
            assert ask(line, "/v2/claim", CLAIM | {"ttl_s": 30})["http"] == 200
            assert ask(line, "/v2/claim", CLAIM | {"task_id": "t2", "agent": "ben"})["reason"] == "SCOPE_CONFLICT"
        hub.signal(signal.SIGSTOP)
        time.sleep(times(32, 90))
        hub.signal(signal.SIGCONT)
        with hub.line(10.0) as line:
            assert ask(line, "/v2/claim", CLAIM | {"task_id": "t2", "agent": "ben"})["http"] == 200

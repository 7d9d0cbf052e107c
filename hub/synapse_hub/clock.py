"""The clock that decides when the lease on a claim expires.

It shows Unix seconds, but reads the system time only once per boot. From that "anchor" on, it advances with the time
since boot, which includes sleep. So setting the system time neither ends nor extends a lease, and leases do expire
while the machine sleeps.

A virtual machine's time since boot stands still while its host sleeps, so its lease clock can be days behind the system
time. After a reboot, the new anchor skips those days, which would end every lease. So the clock saves how far behind it
is, and the hub moves the leases forward by as much. See `LeaseClock.skipped_since`.
"""

import os
import subprocess
import sys
import threading
import time
from typing import Protocol

import msgspec

from synapse_git.base import files

# If the last recorded event is further ahead of the system time than this, the event's time is assumed to be wrong.
ABSURDLY_AHEAD_S = 365 * 86_400.0
# A smaller change of the difference from the system time is not saved.
_LAG_STEP_S = 1.0


class Clock(Protocol):
    def now(self) -> float:
        """Return the time in Unix seconds."""
        ...


class Anchor(msgspec.Struct, frozen=True):
    """A reference point: ``boot_s`` seconds after the boot ``boot_id``, the lease clock showed ``unix_s``.

    Attributes:
        lag_s: how far the lease clock was behind the system time when the hub last looked.
        skipped_s: the lag that the previous boot's clock had, and that this anchor has skipped.
    """

    boot_id: str
    boot_s: float
    unix_s: float
    lag_s: float = 0.0
    skipped_s: float = 0.0


class LeaseClock:
    """A clock that adds a fixed offset to the time since boot. ``now`` is thread-safe."""

    def __init__(self, anchor: Anchor, path: str = "") -> None:
        self._anchor = anchor
        self._path = path
        self._saving = threading.Lock()

    def now(self) -> float:
        anchor = self._anchor
        return anchor.unix_s - anchor.boot_s + boot_seconds()

    def set_offset(self, offset: float) -> None:
        """Set the clock to ``offset`` plus the time since boot, and save the new anchor. Raises: OSError."""
        with self._saving:
            self._anchor = Anchor(boot_id(), 0.0, offset)
            _write(self._path, self._anchor)

    def save_lag(self) -> None:
        """Save how far the clock is behind the system time, if that has changed. Raises: OSError."""
        with self._saving:
            lag_s = time.time() - self.now()
            if abs(lag_s - self._anchor.lag_s) > _LAG_STEP_S:
                self._anchor = msgspec.structs.replace(self._anchor, lag_s=lag_s)
                _write(self._path, self._anchor)

    def skipped_since(self, last_event_at: float) -> float:
        """Return the seconds that the clock has skipped at a reboot after the journal's last event.

        The result is 0 once an event is newer than the anchor, so the leases are moved only once.
        """
        return max(min(self._anchor.skipped_s, self._anchor.unix_s - last_event_at), 0.0)


def open_clock(directory: str, last_event_at: float) -> LeaseClock:
    """Return the clock whose anchor is stored in ``directory``. After a reboot, create a new anchor first.

    Raises:
        OSError: the anchor cannot be written.
    """
    path = os.path.join(directory, "clock.json")
    current_boot_id = boot_id()
    anchor = _read(path)
    if anchor is None or anchor.boot_id != current_boot_id:
        skipped_s = anchor.lag_s if anchor else 0.0
        anchor = Anchor(current_boot_id, boot_seconds(), _start(time.time(), last_event_at), skipped_s=skipped_s)
        _write(path, anchor)
    return LeaseClock(anchor, path)


def _start(wall: float, last_event_at: float) -> float:
    """Return the time for a new anchor. It is never before the last event, unless that event is absurdly far ahead."""
    return wall if last_event_at - wall > ABSURDLY_AHEAD_S else max(wall, last_event_at)


def _write(path: str, anchor: Anchor) -> None:
    files.write(path, msgspec.json.encode(anchor), 0o600)


def _read(path: str) -> Anchor | None:
    try:
        return msgspec.json.decode(files.read_or_empty(path), type=Anchor)
    except msgspec.MsgspecError:
        return None


def boot_seconds() -> float:
    """Return the seconds since boot, including time asleep."""
    if sys.platform == "darwin":
        # On macOS this clock includes time asleep. `time.monotonic` uses a different clock, which does not.
        clock = time.CLOCK_MONOTONIC
    else:
        clock = time.CLOCK_BOOTTIME
    return time.clock_gettime(clock)


def boot_id() -> str:
    """Return an id that changes with every boot, and at no other time. Raises: OSError."""
    if sys.platform == "darwin":
        command = ["/usr/sbin/sysctl", "-n", "kern.bootsessionuuid"]
        try:
            return subprocess.run(command, capture_output=True, text=True, check=True, timeout=5).stdout.strip()
        except subprocess.SubprocessError as error:
            raise OSError(
                "kern.bootsessionuuid cannot be read, as in a sandbox. Start the hub outside: synapse-git hub start"
            ) from error
    else:
        return files.read("/proc/sys/kernel/random/boot_id", 256).decode("ascii").strip()

"""The clock that decides when the lease on a claim expires.

It shows Unix seconds, but reads the system time only once per boot. From that "anchor" on, it advances with the time
since boot, which includes sleep. So setting the system time neither ends nor extends a lease, and leases do expire
while the machine sleeps.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from typing import Protocol

import msgspec

from synapse_git.base import files

# If the last recorded event is further ahead of the system time than this, the event's time is assumed to be wrong.
ABSURDLY_AHEAD_S = 365 * 86_400.0


class Clock(Protocol):
    def now(self) -> float:
        """Return the time in Unix seconds."""
        ...


class Anchor(msgspec.Struct, frozen=True):
    """A reference point: ``boot_s`` seconds after the boot ``boot_id``, the lease clock showed ``unix_s``."""

    boot_id: str
    boot_s: float
    unix_s: float


class LeaseClock:
    """A clock that adds a fixed offset to the time since boot. ``now`` is thread-safe."""

    def __init__(self, anchor: Anchor, path: str = "") -> None:
        self._offset = anchor.unix_s - anchor.boot_s
        self._path = path

    def now(self) -> float:
        return self._offset + boot_seconds()

    def set_offset(self, offset: float) -> None:
        """Set the clock to ``offset`` plus the time since boot, and save the new anchor. Raises: OSError."""
        self._offset = offset
        files.write(self._path, msgspec.json.encode(Anchor(boot_id(), 0.0, offset)), 0o600)


def open_clock(directory: str, last_event_at: float) -> LeaseClock:
    """Return the clock whose anchor is stored in ``directory``. After a reboot, create a new anchor first.

    Raises:
        OSError: the anchor cannot be written.
    """
    path = os.path.join(directory, "clock.json")
    current_boot_id = boot_id()
    anchor = _read(path)
    if anchor is None or anchor.boot_id != current_boot_id:
        anchor = Anchor(current_boot_id, boot_seconds(), _start(time.time(), last_event_at))
        files.write(path, msgspec.json.encode(anchor), 0o600)
    return LeaseClock(anchor, path)


def _start(wall: float, last_event_at: float) -> float:
    """Return the time for a new anchor. It is never before the last event, unless that event is absurdly far ahead."""
    return wall if last_event_at - wall > ABSURDLY_AHEAD_S else max(wall, last_event_at)


def _read(path: str) -> Anchor | None:
    try:
        with open(path, "rb") as file:
            return msgspec.json.decode(file.read(), type=Anchor)
    except (OSError, msgspec.MsgspecError):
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
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
            return file.read().strip()

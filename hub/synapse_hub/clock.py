"""The clock that leases run on: Unix seconds, anchored once per boot and advanced by a clock that counts sleep.

Setting the system's time neither ends nor extends a lease; a machine that sleeps lets leases run out.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from typing import Protocol

import msgspec

from synapse_git.base import files

# A recorded past further ahead of the wall clock than this is an error of that past, not of the wall clock.
ABSURDLY_AHEAD_S = 365 * 86_400.0


class Clock(Protocol):
    def now(self) -> float:
        """Return the time in Unix seconds."""
        ...


class Anchor(msgspec.Struct, frozen=True):
    """A fixed point of the lease clock: ``boot_s`` seconds into the boot ``boot_id``, it showed ``unix_s``."""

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
        """Set the clock so that it showed ``offset`` at boot, and store that. Raises: OSError."""
        self._offset = offset
        files.write(self._path, msgspec.json.encode(Anchor(boot_id(), 0.0, offset)), 0o600)


def open_clock(directory: str, last_event_at: float) -> LeaseClock:
    """Open the clock that is anchored in ``directory``. A new boot gets a new anchor, not before the last event.

    Raises:
        OSError: the anchor cannot be written.
    """
    path = os.path.join(directory, "clock.json")
    identity = boot_id()
    anchor = _read(path)
    if anchor is None or anchor.boot_id != identity:
        anchor = Anchor(identity, boot_seconds(), _start(time.time(), last_event_at))
        files.write(path, msgspec.json.encode(anchor), 0o600)
    return LeaseClock(anchor, path)


def _start(wall: float, last_event_at: float) -> float:
    return wall if last_event_at - wall > ABSURDLY_AHEAD_S else max(wall, last_event_at)


def _read(path: str) -> Anchor | None:
    try:
        with open(path, "rb") as file:
            return msgspec.json.decode(file.read(), type=Anchor)
    except (OSError, msgspec.MsgspecError):
        return None


def boot_seconds() -> float:
    """Seconds since boot, sleep included."""
    if sys.platform == "darwin":
        # On macOS this clock counts sleep. `time.monotonic` is another one, which does not.
        clock = time.CLOCK_MONOTONIC
    else:
        clock = time.CLOCK_BOOTTIME
    return time.clock_gettime(clock)


def boot_id() -> str:
    """Read the id that changes with every boot, and only then. Raises: OSError."""
    if sys.platform == "darwin":
        asked = ["/usr/sbin/sysctl", "-n", "kern.bootsessionuuid"]
        try:
            return subprocess.run(asked, capture_output=True, text=True, check=True, timeout=5).stdout.strip()
        except subprocess.SubprocessError as error:
            raise OSError(
                "kern.bootsessionuuid cannot be read, as in a sandbox. Start the hub outside: synapse-git hub start"
            ) from error
    else:
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as file:
            return file.read().strip()

"""Start a single hub (our background server), however many clients need one, and watch its progress.

The client that starts a hub locks ``start.lock`` and writes the hub's PID into that file. On a busy machine, that
client may be a hook that must exit before the hub is up. The next client then finds the PID and waits for that hub,
instead of starting a second one.
"""

import os
from collections.abc import Mapping
from contextlib import suppress

from synapse_git.base import cpu_time, disk_space, files, hub_process, processes
from synapse_git.base.errors import HubUnreachable

_RECORD_BYTES = 64


class HubBusy(HubUnreachable):
    """The hub is running, but has not answered within the caller's deadline. A retry can succeed."""


class HubStart:
    """One client's attempt to start, or wait for, the hub whose state directory is ``state``.

    Call `close` afterwards. Raises: HubUnreachable.
    """

    def __init__(self, state: str, env: Mapping[str, str]) -> None:
        self._state = state
        self._env = env
        self._lock = hub_process.open_lock(state)
        self._child = 0
        self._used_s = 0.0

    def close(self) -> None:
        os.close(self._lock)

    def is_our_turn(self) -> bool:
        """Take the lock if it is free. Return true if this client should now start a hub."""
        # The lock may be free because an earlier client has exited, while the hub that it started is still starting.
        return not self._child and files.lock(self._lock) and not self.is_busy()

    def spawn(self) -> None:
        try:
            self._child = hub_process.spawn(self._state, self._env)
        except OSError as error:
            raise self._failure(f"the hub cannot be started: {error}") from error
        if process := processes.look_up(self._child):
            with suppress(OSError):  # `check_alive` reports a full disk
                os.pwrite(self._lock, f"{self._child} {process.start}".encode().ljust(_RECORD_BYTES), 0)

    def check_alive(self) -> None:
        """Raise HubUnreachable if the hub that this client started has exited."""
        if self._child and os.waitpid(self._child, os.WNOHANG)[0]:
            raise self._failure(hub_process.last_words(self._state))

    def has_progressed(self) -> bool:
        """Return true if the starting hub has used CPU time since the last call."""
        pid, before_s = self._pid(), self._used_s
        self._used_s = cpu_time.used_s(pid) if pid else 0.0
        return self._used_s > before_s

    def is_busy(self) -> bool:
        """Return true if the starting hub is using a CPU now, or is waiting for one."""
        pid = self._pid()
        return pid > 0 and processes.is_busy(pid)

    def _failure(self, symptom: str) -> HubUnreachable:
        """Return the error for a failed start."""
        # On a full disk, the log may still end with a message of an earlier hub, so ``symptom`` could mislead.
        if shortage := disk_space.shortage(self._state):
            return HubUnreachable(f"the hub cannot start, because {shortage}. Free some space there")
        return HubUnreachable(symptom)

    def _pid(self) -> int:
        """Return the PID of the hub that any client started last, or 0 if that hub has exited."""
        with suppress(OSError, ValueError):
            pid, start = os.pread(self._lock, _RECORD_BYTES, 0).decode().split()
            if processes.is_running(int(pid), start):
                return int(pid)
        return 0

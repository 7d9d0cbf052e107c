"""Cache values that are read from disks which may be slow.

Each value is refreshed in its own thread, so a disk that hangs does not hold up the other values.
"""

import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future, wait
from dataclasses import dataclass

from synapse_git.base.errors import SynapseError
from synapse_hub.threads import in_thread

# How long `Refreshed.get` waits for the reads that it has started, without and with `at_once`.
_PATIENCE_S = 0.3
_PATIENCE_AT_ONCE_S = 1.5
# After a refresh, pause for this many times as long as the refresh took. So a value is being read for about a tenth of
# the time at most, and only while it keeps changing.
_PAUSE_FACTOR = 10
_MAX_PAUSE_S = 10.0


@dataclass(frozen=True)
class StampedReader[Value]:
    """A way to read a value, with a cheap check of whether it needs reading again.

    ``stamp`` returns something different whenever ``read`` may return something different.
    """

    stamp: Callable[[], object]
    read: Callable[[], Value]


@dataclass
class _Slot[Value]:
    """One cached value, and the state of its refresh."""

    value: Value | None = None
    stamp: object = None
    due_at: float = 0.0
    running: Future[None] | None = None

    def refresh(self, source: StampedReader[Value]) -> None:
        began = time.monotonic()
        try:
            if (stamp := source.stamp()) != self.stamp:
                self.value, self.stamp = source.read(), stamp
        except SynapseError, OSError:  # the `status` and `doctor` commands report what is wrong with the source
            self.value = self.stamp = None
        self.due_at = time.monotonic() + min((time.monotonic() - began) * _PAUSE_FACTOR, _MAX_PAUSE_S)


class Refreshed[Key, Value]:
    """A cache of values by key. Only one thread at a time may use it."""

    def __init__(self) -> None:
        self._slots: dict[Key, _Slot[Value]] = {}

    def get(self, sources: Mapping[Key, StampedReader[Value]], *, at_once: bool) -> dict[Key, Value]:
        """Refresh the values that are due, wait briefly for them, and return the latest value of each source.

        A source that is too slow keeps its earlier value, or is left out if it has none yet. With ``at_once``, a value
        is refreshed even if the pause after its last refresh is not over.
        """
        self._slots = {key: self._slots.get(key) or _Slot() for key in sources}
        started = []
        for key, slot in self._slots.items():
            if slot.running and slot.running.done():
                ended, slot.running = slot.running, None
                # Re-raise any exception of the thread, so that a bug does not go unnoticed.
                ended.result()
            if slot.running is None and (at_once or time.monotonic() >= slot.due_at):
                slot.running = in_thread(slot.refresh, sources[key])
                started.append(slot.running)
        wait(started, _PATIENCE_AT_ONCE_S if at_once else _PATIENCE_S)
        return {key: slot.value for key, slot in self._slots.items() if slot.value is not None}

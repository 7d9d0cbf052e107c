"""Values from disks that may be slow. Each is read in a thread of its own, and none waits for another."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future, wait
from dataclasses import dataclass
from typing import Generic, TypeVar

from synapse_git.base.errors import SynapseError
from synapse_hub.threads import in_thread

Key = TypeVar("Key")
Value = TypeVar("Value")

_PATIENCE_S = 0.3
_PATIENCE_AT_ONCE_S = 1.5
# Reading a value takes a tenth of the time at most, and only while it changes.
_PAUSE_TIMES = 10
_MAX_PAUSE_S = 10.0


@dataclass(frozen=True)
class StampedReader(Generic[Value]):
    """``stamp`` is cheap, and changes whenever ``read`` may give something else."""

    stamp: Callable[[], object]
    read: Callable[[], Value]


@dataclass
class _Slot(Generic[Value]):
    value: Value | None = None
    stamp: object = None
    due_at: float = 0.0
    running: Future[None] | None = None

    def refresh(self, source: StampedReader[Value]) -> None:
        began = time.monotonic()
        try:
            if (stamp := source.stamp()) != self.stamp:
                self.value, self.stamp = source.read(), stamp
        except (SynapseError, OSError):  # `status` and `doctor` say what is wrong with it
            self.value = self.stamp = None
        self.due_at = time.monotonic() + min((time.monotonic() - began) * _PAUSE_TIMES, _MAX_PAUSE_S)


class Refreshed(Generic[Key, Value]):
    """For one thread at a time."""

    def __init__(self) -> None:
        self._slots: dict[Key, _Slot[Value]] = {}

    def get(self, sources: Mapping[Key, StampedReader[Value]], *, at_once: bool) -> dict[Key, Value]:
        """A slow source keeps its earlier value, and is left out if it has none. ``at_once``: skip the pauses."""
        self._slots = {key: self._slots.get(key) or _Slot() for key in sources}
        started = []
        for key, slot in self._slots.items():
            if slot.running and slot.running.done():
                ended, slot.running = slot.running, None
                ended.result()  # a bug must not pass unnoticed
            if slot.running is None and (at_once or time.monotonic() >= slot.due_at):
                slot.running = in_thread(slot.refresh, sources[key])
                started.append(slot.running)
        wait(started, _PATIENCE_AT_ONCE_S if at_once else _PATIENCE_S)
        return {key: slot.value for key, slot in self._slots.items() if slot.value is not None}

"""Spread out work that is not urgent, so that the event loop stays free for requests.

Yielding to the loop is not enough: it accepts one connection a round, so its rounds must stay short.
"""

from __future__ import annotations

import asyncio


class Pacer:
    """Grants one turn every ``pause_s``, in order of arrival. A waiter can do urgent work in the meantime."""

    def __init__(self, pause_s: float) -> None:
        self._pause_s = pause_s
        self._is_pausing = False
        self._queue: dict[asyncio.Event, None] = {}
        self._granted: set[asyncio.Event] = set()

    def take_turn(self, waiter: asyncio.Event) -> bool:
        """Is it the turn of ``waiter``? If not, it is queued, and set when it should ask again."""
        if waiter in self._granted:
            self._granted.remove(waiter)
            return True
        if self._is_pausing:
            self._queue[waiter] = None
            return False
        self._pause()
        return True

    def queue(self, waiter: asyncio.Event) -> None:
        """Set ``waiter`` at its next turn."""
        if self.take_turn(waiter):
            self._grant(waiter)

    def remove(self, waiter: asyncio.Event) -> None:
        self._queue.pop(waiter, None)
        self._granted.discard(waiter)

    def _grant(self, waiter: asyncio.Event) -> None:
        self._granted.add(waiter)
        waiter.set()

    def _pause(self) -> None:
        self._is_pausing = True
        asyncio.get_running_loop().call_later(self._pause_s, self._grant_next)

    def _grant_next(self) -> None:
        self._is_pausing = False
        if self._queue:
            waiter = next(iter(self._queue))
            del self._queue[waiter]
            self._grant(waiter)
            self._pause()

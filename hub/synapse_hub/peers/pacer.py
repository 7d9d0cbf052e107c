"""Spread out work that is not urgent, so that the event loop stays free for requests.

Yielding to the loop is not enough. The loop accepts only one connection in each iteration, so its iterations must stay
short.
"""

import asyncio


class Pacer:
    """A rate limiter that grants one turn every ``pause_s`` seconds, in order of arrival.

    A waiter is an event that the pacer sets at its turn. So the waiting task is not blocked, and can do urgent work in
    the meantime.
    """

    def __init__(self, pause_s: float) -> None:
        self._pause_s = pause_s
        self._is_pausing = False
        self._queue: dict[asyncio.Event, None] = {}
        self._granted: set[asyncio.Event] = set()

    def take_turn(self, waiter: asyncio.Event) -> bool:
        """Return true if it is the turn of ``waiter``.

        Otherwise queue ``waiter``. The event is set when the caller should ask again.
        """
        if waiter in self._granted:
            self._granted.remove(waiter)
            return True
        if self._is_pausing:
            self._queue[waiter] = None
            return False
        self._pause()
        return True

    def queue(self, waiter: asyncio.Event) -> None:
        """Request a turn, and set the event ``waiter`` when that turn comes."""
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

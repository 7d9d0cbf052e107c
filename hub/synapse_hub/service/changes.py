"""Wake the streams that follow the journal."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator


class Changes:
    """Tells its subscribers that the writer has published events. On the event loop only."""

    def __init__(self) -> None:
        self._followers: set[asyncio.Event] = set()

    @property
    def followers(self) -> int:
        return len(self._followers)

    def announce(self) -> None:
        for event in self._followers:
            event.set()

    async def subscribe(self, idle_s: float) -> AsyncIterator[bool]:
        """Yield True at once and after each publication, and False after ``idle_s`` without one."""
        event = asyncio.Event()
        self._followers.add(event)
        try:
            yield True
            while True:
                try:
                    await asyncio.wait_for(event.wait(), idle_s)
                except TimeoutError:
                    yield False
                else:
                    event.clear()
                    yield True
        finally:
            self._followers.discard(event)

"""Wake the streams that follow the journal."""

import asyncio
from collections.abc import AsyncIterator


class Changes:
    """Wakes its subscribers when the hub has published new journal events. Use it only on the event loop."""

    def __init__(self) -> None:
        self._followers: set[asyncio.Event] = set()

    @property
    def followers(self) -> int:
        return len(self._followers)

    def announce(self) -> None:
        for event in self._followers:
            event.set()

    async def subscribe(self, idle_s: float) -> AsyncIterator[bool]:
        """Yield True at once, and again after each `announce`. Yield False after ``idle_s`` seconds of silence."""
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

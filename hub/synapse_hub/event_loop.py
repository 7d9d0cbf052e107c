"""Run work on the hub's event loop from the thread of a hook.

Hooks are answered in threads, since they start Git and read disks. The hub's services belong to the event loop.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from concurrent.futures import Future
from typing import Any

from synapse_git.base.constants import CLIENT_DEADLINE_SECONDS
from synapse_hub.threads import counted


class EventLoop:
    """A handle through which other threads submit work to the event loop.

    Work runs in the order of submission. Methods that wait may raise `TimeoutError`.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop

    def post(self, function: Callable[[], object]) -> None:
        """Call ``function`` soon, without waiting for it."""
        self._loop.call_soon_threadsafe(function)

    def start[T](self, coroutine: Coroutine[Any, Any, T]) -> Future[T]:
        return counted(asyncio.run_coroutine_threadsafe(coroutine, self._loop))

    def wait[T](self, awaitable: Awaitable[T]) -> T:
        async def run() -> T:
            return await awaitable

        return self.start(run()).result(CLIENT_DEADLINE_SECONDS)

"""Submit commands to the hub's writer thread from asyncio code, and await their outcomes."""

import asyncio
from contextlib import suppress

from synapse_hub.core.commands import Command
from synapse_hub.waiting_claims import Deadline
from synapse_hub.writer import Answered, Hub


def transact(hub: Hub, command: Command, deadline: Deadline | None = None) -> asyncio.Future[Answered]:
    """Submit ``command``, and return a future that completes once the outcome is safely stored.

    Cancelling the future does not withdraw the command.
    """
    loop = asyncio.get_running_loop()
    future: asyncio.Future[Answered] = loop.create_future()

    def reply(answered: Answered) -> None:
        with suppress(RuntimeError):  # the loop has ended, so nobody is waiting
            loop.call_soon_threadsafe(_deliver, future, answered)

    hub.submit(command, reply, deadline)
    return future


def _deliver(future: asyncio.Future[Answered], answered: Answered) -> None:
    if not future.cancelled():
        future.set_result(answered)

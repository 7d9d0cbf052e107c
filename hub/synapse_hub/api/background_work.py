"""Run the hub's periodic upkeep, and let a client wait until the hub has finished its background work.

The hub acts on many things later: a saved file is recorded after a pause, a commit is found by a poll, and a teammate's
claim arrives by the "feed", the stream of events from another hub (a "peer"). A test must know when all that is over,
above all to show that something has not happened. Start at `BackgroundWork.settle`.
"""

import asyncio
import time
from collections.abc import Callable

from synapse_hub import threads
from synapse_hub.core.commands import ProbeJournal
from synapse_hub.core.refusals import Refusal
from synapse_hub.history_services.conflict_watch import ConflictWatch
from synapse_hub.history_services.watching import watch_used_worktrees
from synapse_hub.peers.peer_client import PING_ROUTE
from synapse_hub.service.services import Services
from synapse_hub.watch.histories import Histories
from synapse_hub.watch.watched_checkout import WatchedCheckout

_POLL_S = 0.005
# Clients may keep changing things, so `settle` does not go on for ever.
_MAX_ROUNDS = 10


class BackgroundWork:
    """Runs one round of upkeep at a time. Use this class on the event loop only.

    ``housekeeping`` does one round. It may block, so it is called in a thread.
    """

    def __init__(
        self, services: Services, histories: Histories, conflicts: ConflictWatch, housekeeping: Callable[[], None]
    ) -> None:
        self._services = services
        self._histories = histories
        self._conflicts = conflicts
        self._housekeeping = housekeeping
        self._round_lock = asyncio.Lock()

    async def run_upkeep(self) -> None:
        """Run one round of the periodic upkeep. The jobs that it starts may still run afterwards."""
        async with self._round_lock:
            await asyncio.to_thread(self._housekeeping)

    async def settle(self) -> None:
        """Return once the hub has acted on all that happened before this call, and on what that has caused.

        This covers the feeds of the peers that answer, the watched checkouts, the upkeep, and the jobs that they start.
        It does not cover the prediction of conflicts, nor work that becomes due only at a later time.
        """
        for peer in [*self._services.team.peers]:
            await self._catch_up_with(peer)
        for _ in range(_MAX_ROUNDS):
            before = self._progress()
            await self._settle_once()
            if self._progress() == before:
                return

    def _progress(self) -> object:
        """Return a value that changes with this hub's journal, its peers' feeds, and the checkouts to watch."""
        services = self._services
        feeds = {owner: claims.seq for owner, claims in services.leases.by_owner().items()}
        return services.hub.state.seq, feeds, {*worktrees for worktrees in services.checkouts.always_watched.values()}

    async def _settle_once(self) -> None:
        # A worktree may have come into use just now. Its changes are recorded only once it is watched.
        watch_used_worktrees(self._services, self._histories, self._conflicts)
        await self._finish_jobs()
        await self._publish_changes()
        # The upkeep's polls skip whatever an earlier poll still works on, and that poll may have missed the latest
        # change. So let the earlier polls finish first.
        await self._finish_jobs()
        # If the client disconnects, this coroutine is cancelled, but the round's thread goes on. The shield keeps the
        # lock held until that thread ends.
        await asyncio.shield(self.run_upkeep())
        await self._finish_jobs()
        for peer in [*self._services.team.peers]:
            await self._catch_up_with(peer)

    async def _catch_up_with(self, peer: str) -> None:
        """Wait until this hub has handled the feed of ``peer`` up to the peer's latest event, if the peer answers."""
        feeds = self._services.peer_feeds
        if not feeds.get(peer):
            return
        reply = await self._services.forwarder.ask(peer, PING_ROUTE, b"{}")
        # A `Refusal` means that the peer has not answered. A reply with a `reason` is the peer's own refusal.
        if isinstance(reply, Refusal) or reply.reason:
            return
        # Every answer has the number of the peer's latest event as `seq`.
        await _until(lambda: feeds.has_handled(peer, reply.document["seq"]))

    async def _publish_changes(self) -> None:
        """Wait until each watched checkout has recorded and published the changes made up to now."""
        now = time.time()
        checkouts = await asyncio.to_thread(self._watched_checkouts)
        for checkout in checkouts:
            checkout.wake()
        await _until(lambda: all(checkout.is_done_until(now) for checkout in checkouts))

    def _watched_checkouts(self) -> list[WatchedCheckout]:
        """List the checkouts of all watched repositories. This may block, on a lock that is held during disk reads."""
        return [*history.checkouts() for history in self._histories.running()]

    async def _finish_jobs(self) -> None:
        """Wait for the background jobs, then for their writes to the journal, then for the jobs that those start."""
        await _until(threads.is_idle)
        # This command adds no event. It only waits for its turn behind the commands that are already queued.
        await self._services.transact(ProbeJournal())
        await _until(threads.is_idle)


async def _until(condition: Callable[[], bool]) -> None:
    while not condition():
        await asyncio.sleep(_POLL_S)

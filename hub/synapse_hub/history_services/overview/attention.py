"""Keep the list of things that need the user's attention, such as an agent's question or lost changes.

`needs_you` builds that list. This module supplies it with the conflicts that the hub has predicted, and with each
repository's cached "backlog": the items that are read from disk.
"""

import asyncio
import os
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import chain

from synapse_git.agents import agent_names, agent_tasks, pending_calls
from synapse_git.base import files, layout
from synapse_git.base.repo_paths import from_wire
from synapse_git.landing.model import activity, results
from synapse_git.protocol.items import Item
from synapse_git.protocol.worktrees import RunningWait
from synapse_git.repo import refs
from synapse_git.views import backlog, branch_states, conflict_items, needs_you, side_by_side, wait_items
from synapse_git.views.branch_states import BranchState
from synapse_git.views.conflict_items import Predicted
from synapse_git.views.reader import Reader
from synapse_git.views.unseen_turns import Branches
from synapse_hub.history_services.overview import colleague_messages
from synapse_hub.history_services.overview.details import Details, Location
from synapse_hub.history_services.overview.places import clock_ahead
from synapse_hub.history_services.overview.refreshed import Refreshed, StampedReader
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.threads import in_own_thread

_PATIENCE_S = 2.0
# Read a backlog again after this time even if nothing has changed on disk, because reports of lost changes expire.
_MAX_AGE_S = 300
# After a change, read the list in this many polls. A slow repository may not be read in time for the first poll.
_POLLS_AFTER_A_CHANGE = 3


class Attention:
    """Keeps the list of things that need the user's attention.

    Use it only on the event loop. It reads from disk in one background thread at a time, so a disk that hangs only
    leaves the list stale.
    """

    def __init__(self, services: Services) -> None:
        self._actors = services.actors
        self._waiters = services.waiters
        self._hub = services.hub
        self._person = agent_names.person(os.environ)
        self._checkouts = services.checkouts
        self._backlogs = Refreshed[str, list[Item]]()
        # By repository: the stamp of its branches, and their states.
        self._branches: dict[str, tuple[object, Mapping[str, BranchState]]] = {}
        self._running_read: asyncio.Future[list[Item]] | None = None
        self._read_started_at = 0.0
        self._items: list[Item] = []
        self._change_stamp: object = None
        self._polls_left = 0
        self._was_asked = False

    async def items(self, *, at_once: bool, patience_s: float = _PATIENCE_S) -> list[Item]:
        """Return the items of all repositories.

        Args:
            at_once: true to refresh even the data that was read a moment ago.
            patience_s: how long a read from disk may take before the previous list is returned instead.
        """
        self._was_asked = True
        # First wait for any read that is already running. It may have missed the latest change, so another follows.
        await self._wait_for_read(patience_s)
        if self._running_read is None:
            entries = [
                entry for entry in self._hub.state.worktrees.values() if entry.repository and not is_scratch(entry)
            ]
            locations = {entry.worktree: Location(from_wire(entry.root), entry.repository) for entry in entries}
            conflicts = dict(self._checkouts.predicted)
            # A `local:` namespace belongs to no team.
            in_teams = [entry.repository for entry in entries if not entry.namespace.startswith("local:")]
            read = partial(self._read, locations, conflicts, self._messages(in_teams), self._waiters.current(), at_once)
            self._running_read = asyncio.ensure_future(in_own_thread(read))
            self._read_started_at = time.monotonic()
            await self._wait_for_read(patience_s)
        return self._items

    async def items_if_changed(self, is_wanted: Callable[[str], bool]) -> list[Item] | None:
        """Poll for items, but read them only if something has happened that may have added an item.

        Such a change is an agent's turn, a question, a wait, lost changes, a landing or a conflict.

        Returns:
            The items, or an empty list if there was no recent change. None if there was a change but nothing was read,
            because ``is_wanted`` is false for every repository and no view has asked for the items yet.
        """
        repositories = {entry.repository for entry in self._hub.state.worktrees.values()} - {""}
        losses = [self._checkouts.watched(worktree).lost for worktree in self._hub.state.worktrees]
        conflicts = [item.key for item in conflict_items.added_to((), self._checkouts.predicted)]
        change_stamp = losses, conflicts, self._waiters.stamp(), await in_own_thread(_disk_stamp, repositories)
        if change_stamp != self._change_stamp:
            self._change_stamp = change_stamp
            # A status line cannot wait for a slow read. So once a view has asked for the list, keep it up to date.
            if not self._was_asked and not await in_own_thread(lambda: any(map(is_wanted, repositories))):
                return None
            self._polls_left = _POLLS_AFTER_A_CHANGE
        if not self._polls_left:
            return []
        self._polls_left -= 1
        return await self.items(at_once=True)

    async def items_now(self, details: Details, waits: Sequence[RunningWait], asker: str) -> list[Item]:
        """Read the items of the worktrees in ``details`` without the cache, and word them for the agent ``asker``."""
        reader = Reader(self._person, agent_names.is_session(asker))
        locations = {worktree: place for worktree, place in details.locations.items() if place.repository}
        repositories = sorted({place.repository for place in locations.values()})
        conflicts = {one: self._checkouts.predicted.get(one, ()) for one in repositories}
        messages = self._messages(repositories or [""]) if reader.is_person(asker) else []

        def read(repository: str) -> list[Item]:
            return _backlog(repository, reader, partial(details.branches_of, repository))

        backlogs = await in_own_thread(side_by_side.read_each, repositories, read)
        return await in_own_thread(self._find, locations, chain(messages, *backlogs.values()), conflicts, waits, reader)

    def _messages(self, repositories: Sequence[str]) -> list[Item]:
        """Return colleagues' unread messages to the user as items, listed under the first of ``repositories``."""
        if not repositories:
            return []
        return colleague_messages.items(self._hub.state.mail.box(self._person), clock_ahead(self._hub), repositories[0])

    async def _wait_for_read(self, patience_s: float) -> None:
        """Wait for the running read, if any, until it is ``patience_s`` old. If it has finished, store its result."""
        if (reading := self._running_read) is None:
            return
        await asyncio.wait([reading], timeout=max(0.0, self._read_started_at + patience_s - time.monotonic()))
        if reading.done() and reading is self._running_read:
            self._running_read = None
            self._items = reading.result()

    def _read(
        self,
        locations: Mapping[str, Location],
        conflicts: Predicted,
        messages: list[Item],
        waits: Sequence[RunningWait],
        at_once: bool,
    ) -> list[Item]:
        # A `Reader` is the person for whom the items are worded.
        reader = Reader(self._person)
        sources = {place.repository: self._source(place.repository, reader) for place in locations.values()}
        backlogs = self._backlogs.get(sources, at_once=at_once)
        return self._find(locations, chain(messages, *backlogs.values()), conflicts, waits, reader)

    def _find(
        self,
        locations: Mapping[str, Location],
        stored: Iterable[Item],
        conflicts: Predicted,
        waits: Sequence[RunningWait],
        reader: Reader,
    ) -> list[Item]:
        """Add the stuck waits, the questions and the conflicts to the ``stored`` items."""
        places = {worktree: (place.repository, place.root) for worktree, place in locations.items()}
        stuck = wait_items.stuck(os.environ, self._actors(), waits, places, reader)
        return needs_you.find(os.environ, dict(locations.values()), chain(stored, stuck), conflicts, reader, waits)

    def _source(self, repository: str, reader: Reader) -> StampedReader[list[Item]]:
        """Return a reader for the repository's backlog."""

        def stamp() -> object:
            return layout.has_guard(repository) and (backlog.stamp(os.environ, repository), time.time() // _MAX_AGE_S)

        return StampedReader(stamp, partial(_backlog, repository, reader, partial(self._branches_of, repository)))

    def _branches_of(self, repository: str) -> Mapping[str, BranchState]:
        stamp = branch_states.stamp(repository)
        if repository not in self._branches or self._branches[repository][0] != stamp:
            self._branches[repository] = stamp, branch_states.read(repository)
        return self._branches[repository][1]


def _backlog(repository: str, reader: Reader, branches: Branches) -> list[Item]:
    """Read the repository's backlog. Without the guard it is empty: the hub runs Git only in guarded repositories."""
    return backlog.read(os.environ, repository, reader, branches) if layout.has_guard(repository) else []


def _disk_stamp(repositories: Iterable[str]) -> list[object]:
    """Return a value that changes when something on disk may have added an item."""
    landings = [(files.written_at(results.path(one)), activity.stalled(one)) for one in sorted(repositories)]
    # A fetch may show that a pushed branch can no longer be merged.
    branches = [refs.branches_stamp(one) for one in sorted(repositories)]
    return [agent_tasks.stamp(os.environ), pending_calls.stamp(os.environ), *landings, *branches]

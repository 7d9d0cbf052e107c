"""The hub's side of `needs_you`: it keeps each repository's backlog, and adds the conflicts that it knows."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from itertools import chain

from synapse_git.agents import agent_names, agent_tasks, pending_calls
from synapse_git.agents.known_actors import KnownActors
from synapse_git.base import files, layout
from synapse_git.base.repo_paths import from_wire
from synapse_git.landing.model import activity, results
from synapse_git.protocol.items import Item
from synapse_git.protocol.worktrees import RunningWait
from synapse_git.repo import refs
from synapse_git.views import backlog, branch_states, colleague_messages, conflict_items, needs_you, wait_items
from synapse_git.views.branch_states import BranchState
from synapse_git.views.colleague_messages import UnreadMessage
from synapse_git.views.conflict_items import Predicted
from synapse_git.views.reader import Reader
from synapse_hub.history_services.overview.refreshed import Refreshed, StampedReader
from synapse_hub.service.checkout_memory import CheckoutMemory
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.waiters import Waiters
from synapse_hub.threads import in_own_thread
from synapse_hub.writer import Hub

_PATIENCE_S = 2.0
# Losses expire, which changes nothing on disk.
_MAX_AGE_S = 300
# A slow repository may not have been read in time for the first.
_POLLS_AFTER_A_CHANGE = 3


class Attention:
    """Keeps the list of what needs the person.

    Belongs to the event loop. It reads disks in one thread at a time, so one that hangs leaves the list stale.
    """

    def __init__(
        self, hub: Hub, checkouts: CheckoutMemory, waiters: Waiters, actors: Callable[[], KnownActors]
    ) -> None:
        self._actors = actors
        self._waiters = waiters
        self._hub = hub
        self._person = agent_names.person(os.environ)
        self._checkouts = checkouts
        self._backlogs = Refreshed[str, list[Item]]()
        # By repository: the stamp of its branches, and their states.
        self._branches: dict[str, tuple[object, Mapping[str, BranchState]]] = {}
        self._reading: asyncio.Future[list[Item]] | None = None
        self._reading_since = 0.0
        self._items: list[Item] = []
        self._signs: object = None
        self._polls_left = 0
        self._was_asked = False

    async def items(self, *, at_once: bool, patience_s: float = _PATIENCE_S) -> list[Item]:
        """List the items of all repositories. ``at_once``: also read what was read a moment ago."""
        self._was_asked = True
        await self._await_reading(patience_s)  # one that began earlier may have missed the latest change
        if self._reading is None:
            entries = [entry for entry in self._hub.state.worktrees.values() if not is_scratch(entry)]
            places = {
                entry.worktree: (entry.repository, from_wire(entry.root)) for entry in entries if entry.repository
            }
            conflicts = dict(self._checkouts.predicted)
            read = partial(self._read, places, conflicts, self._messages(), self._waiters.current(), at_once)
            self._reading = asyncio.ensure_future(in_own_thread(read))
            self._reading_since = time.monotonic()
            await self._await_reading(patience_s)
        return self._items

    async def items_if_changed(self, is_wanted: Callable[[str], bool]) -> list[Item] | None:
        """Poll for items. Empty unless a turn, question, wait, loss, landing or conflict may have added one.

        None if nothing was read after such a change, because no repository ``is_wanted`` and no view has asked yet.
        """
        repositories = {entry.repository for entry in self._hub.state.worktrees.values()} - {""}
        losses = [self._checkouts.watched(worktree).lost for worktree in self._hub.state.worktrees]
        conflicts = [item.key for item in conflict_items.added_to((), self._checkouts.predicted)]
        signs = losses, conflicts, self._waiters.stamp(), await in_own_thread(_signs_on_disk, repositories)
        if signs != self._signs:
            self._signs = signs
            # A status line cannot wait for a slow reading, so the list stays fresh once it has been asked for.
            if not self._was_asked and not await in_own_thread(lambda: any(map(is_wanted, repositories))):
                return None
            self._polls_left = _POLLS_AFTER_A_CHANGE
        if not self._polls_left:
            return []
        self._polls_left -= 1
        return await self.items(at_once=True)

    def _messages(self) -> list[Item]:
        """Colleagues' messages to the person, listed under a repository that is in a team."""
        state = self._hub.state
        clock_ahead = time.time() - self._hub.now()
        unread = []
        for mail in state.mail.box(self._person):
            unread.append(UnreadMessage(mail.seq, mail.sent.sender, mail.sent.body, mail.sent.at + clock_ahead))
        for entry in state.worktrees.values():
            if entry.repository and not entry.namespace.startswith("local:"):
                return colleague_messages.items(unread, entry.repository)
        return []

    async def _await_reading(self, patience_s: float) -> None:
        if (reading := self._reading) is None:
            return
        await asyncio.wait([reading], timeout=max(0.0, self._reading_since + patience_s - time.monotonic()))
        if reading.done() and reading is self._reading:
            self._reading = None
            self._items = reading.result()

    def _read(
        self,
        places: Mapping[str, tuple[str, str]],
        conflicts: Predicted,
        messages: list[Item],
        waits: Sequence[RunningWait],
        at_once: bool,
    ) -> list[Item]:
        reader = Reader(self._person)
        worktrees = {root: repository for repository, root in places.values()}
        sources = {repository: self._source(repository, reader) for repository in set(worktrees.values())}
        backlogs = self._backlogs.get(sources, at_once=at_once)
        found = chain(messages, wait_items.stuck(os.environ, self._actors(), waits, places, reader), *backlogs.values())
        return needs_you.find(os.environ, worktrees, found, conflicts, reader, waits)

    def _source(self, repository: str, reader: Reader) -> StampedReader[list[Item]]:
        """The hub starts Git only in guarded repositories."""

        def stamp() -> object:
            return layout.has_guard(repository) and (backlog.stamp(os.environ, repository), time.time() // _MAX_AGE_S)

        def read() -> list[Item]:
            branches = partial(self._branches_of, repository)
            return backlog.read(os.environ, repository, reader, branches) if layout.has_guard(repository) else []

        return StampedReader(stamp, read)

    def _branches_of(self, repository: str) -> Mapping[str, BranchState]:
        stamp = branch_states.stamp(repository)
        if repository not in self._branches or self._branches[repository][0] != stamp:
            self._branches[repository] = stamp, branch_states.read(repository)
        return self._branches[repository][1]


def _signs_on_disk(repositories: Iterable[str]) -> list[object]:
    landings = [(files.written_at(results.path(one)), activity.stalled(one)) for one in sorted(repositories)]
    # A fetch may show that a pushed branch can no longer be merged.
    branches = [refs.branches_stamp(one) for one in sorted(repositories)]
    return [agent_tasks.stamp(os.environ), pending_calls.stamp(os.environ), *landings, *branches]

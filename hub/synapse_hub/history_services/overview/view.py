"""Who works where on what, who waits for whom, and what happened today. Nothing is gathered until somebody looks."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from itertools import chain

import msgspec

from synapse_git.agents import agent_names
from synapse_git.base import texts
from synapse_git.base.repo_paths import from_wire
from synapse_git.protocol.items import Item, ListedItem
from synapse_git.protocol.machines import RemoteMachine
from synapse_git.protocol.outline import Machine
from synapse_git.protocol.overview import ActivityRow, ClaimPeriod, OverviewData, Unfinished
from synapse_git.views import conflict_items, team_work
from synapse_git.views.reader import Reader
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.history_services.overview import waits
from synapse_hub.history_services.overview.attention import Attention
from synapse_hub.history_services.overview.day import MOST_SPANS, DayTimeline
from synapse_hub.history_services.overview.details import DetailReader, Details, Location
from synapse_hub.history_services.overview.places import Places, clock_ahead
from synapse_hub.history_services.overview.spelling import ViewSpelling
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.service.shown_paths import SHOWN_PATHS
from synapse_hub.threads import in_own_thread

_DAY_S = 86_400.0
# Some changes leave no event, so that one has to look. The pause after a look is so many times as long as that took:
# however much there is to see, it costs the hub less than two percent.
_LOOK_S = 0.4
_PAUSE_S = 0.1
_PAUSE_TIMES = 80
_PAUSE_TIMES_FOR_DETAILS = 50
_PATIENCE_S = 5.0
_STATUS_LINE_PATIENCE_S = 0.5
_IDLE_S = 15.0


class Overview:
    """Builds what the live view, the page and status lines show. Its times are Unix seconds by the wall clock."""

    def __init__(self, services: Services) -> None:
        self._unfinished = services.unfinished
        self._waiters = services.waiters
        self._outlines = services.outlines
        self._hub = services.hub
        self._leases = services.leases
        self._checkouts = services.checkouts
        self._changes = services.changes
        self._journal_path = services.journal_path
        self._day = DayTimeline(agent_names.person(os.environ))
        self.attention = Attention(services.hub, services.checkouts, services.waiters, services.actors)
        self._spelling = ViewSpelling()
        self._turn = asyncio.Lock()
        self._pause_until = 0.0
        self._latest = b""
        self._reader = DetailReader(os.environ, services.actors)
        self._details = Details()
        self._reading: asyncio.Future[tuple[Details, float]] | None = None
        self._read_after = 0.0

    async def snapshot(self) -> OverviewData:
        """Build the whole overview as it is now."""
        async with self._turn:
            await self._catch_up()
            items, _ = await asyncio.gather(self.attention.items(at_once=True), self._read_details(at_once=True))
            return await self._spelled(self._whole(items))

    async def of_worktree(self, worktree: str) -> OverviewData:
        """Only who works there, and what needs the person. Status lines ask this at every prompt."""
        async with self._turn:
            await self._catch_up()
            items = await self.attention.items(at_once=True, patience_s=_STATUS_LINE_PATIENCE_S)
            places = self._places(Details(), items).listed(worktree)
            return await self._spelled(OverviewData(needs_you=self._listed(items), worktrees=places))

    async def _spelled(self, view: OverviewData) -> OverviewData:
        roots = {tree: from_wire(entry.root) for tree, entry in self._hub.state.worktrees.items()}
        return await self._spelling.restore(view, roots)

    def _listed(self, items: Sequence[Item]) -> list[ListedItem]:
        ids = {from_wire(entry.root): worktree for worktree, entry in self._hub.state.worktrees.items()}
        ids = {location.root: worktree for worktree, location in self._details.locations.items()} | ids
        return [item.listed(ids.get(item.root, "")) for item in items]

    def _whole(self, items: Sequence[Item]) -> OverviewData:
        ahead, since = clock_ahead(self._hub), self._hub.now() - _DAY_S
        news = [event for event in self._day.news if event.at > since]
        return OverviewData(
            needs_you=self._listed(items),
            worktrees=self._places(self._details, items).listed(),
            spans=self._spans(since, ahead),
            news=[msgspec.structs.replace(event, at=int(event.at + ahead)) for event in news],
            activity=self._activity(),
            machines=self._machines(),
            unfinished=self._unfinished_tasks(),
        )

    def _unfinished_tasks(self) -> list[Unfinished]:
        projects = {(entry.repository, entry.namespace) for entry in self._hub.state.worktrees.values()}
        found = []
        for repository, namespace in sorted(projects):
            if tasks := self._unfinished.cached(namespace):
                found.append(Unfinished(repository, texts.unfinished(tasks)))
        return found

    def _machines(self) -> list[RemoteMachine]:
        machines: list[Machine] = []
        for namespace in {entry.namespace for entry in self._hub.state.worktrees.values()}:
            machines += self._outlines.machines(namespace)
        return team_work.summarise(machines, self._checkouts.predicted, SHOWN_PATHS)

    def _spans(self, since: float, ahead: int) -> list[ClaimPeriod]:
        reader = Reader(self._details.person)
        holdings = chain(self._day.over, self._day.held.values())
        recent = [held for held in holdings if held.ended is None or held.ended > since]
        spans = []
        for held in recent[-MOST_SPANS:]:
            begun = int(held.begun + ahead)
            ended = None if held.ended is None else int(held.ended + ahead)
            spans.append(ClaimPeriod(reader.name(held.agent), held.worktree, held.paths, held.total, begun, ended))
        return spans

    def _activity(self) -> list[ActivityRow]:
        since = time.time() - _DAY_S
        activity = []
        for repository, happenings in sorted(self._details.happenings.items()):
            for at, kind, subject, text, prompt in happenings:
                if at > since:
                    activity.append(ActivityRow(int(at), kind, subject, text, prompt, repository))
        return activity

    async def stream(self) -> AsyncIterator[bytes]:
        """The `snapshot`, again whenever it has changed, as Server-Sent Events."""
        last, silent_since = b"", 0.0
        async for _ in self._changes.subscribe(_LOOK_S):
            while (left := self._pause_until - time.monotonic()) > 0:  # a loop wakes a little early
                await asyncio.sleep(left)
            found = await self._shared()
            if found != last:
                last, silent_since = found, time.monotonic()
                yield b'data: {"now":%.3f,"view":%b}\n\n' % (time.time(), found)
            elif time.monotonic() > silent_since + _IDLE_S:
                silent_since = time.monotonic()
                yield b": still here\n\n"

    async def _shared(self) -> bytes:
        """The same for all who look within a moment."""
        async with self._turn:
            if time.monotonic() >= self._pause_until:
                await self._catch_up()
                items, _ = await asyncio.gather(self.attention.items(at_once=False), self._read_details(at_once=False))
                began = time.thread_time()
                view = self._whole(items)
                self._latest = msgspec.json.encode(view)
                cost = time.thread_time() - began
                if (spelled := await self._spelled(view)) != view:
                    self._latest = msgspec.json.encode(spelled)
                self._pause_until = time.monotonic() + max(_PAUSE_S, cost * _PAUSE_TIMES)
            return self._latest

    async def _catch_up(self) -> None:
        upto = self._hub.state.seq
        if upto != self._day.seq:
            await asyncio.to_thread(self._day.catch_up, self._journal_path, upto)

    async def location(self, worktree: str) -> Location | None:
        """Find where a worktree is. None if it is not in the overview."""
        if worktree not in self._details.locations:
            await self.snapshot()
        return self._details.locations.get(worktree)

    async def locations(self) -> Mapping[str, Location]:
        """Find where all worktrees are now, by id."""
        await self.snapshot()
        return self._details.locations

    async def _read_details(self, *, at_once: bool) -> None:
        """Read in one thread at a time, so that a disk which hangs leaves the details stale and the rest live."""
        if self._reading is None:
            if not at_once and time.monotonic() < self._read_after:
                return
            entries = [entry for entry in self._hub.state.worktrees.values() if not is_scratch(entry)]
            self._reading = asyncio.ensure_future(in_own_thread(self._timed_read, entries, at_once))
            await asyncio.wait([self._reading], timeout=_PATIENCE_S)
        if self._reading.done():
            reading, self._reading = self._reading, None
            self._details, cost = reading.result()
            self._read_after = time.monotonic() + cost * _PAUSE_TIMES_FOR_DETAILS
            conflicting = conflict_items.by_worktree(self._checkouts.predicted)
            for worktree, details in self._details.checkouts.items():
                if details.branch and details.branch.is_unused and not details.work:
                    continue  # a view must not keep dormant worktrees awake
                if details.matters or self._details.locations[worktree].root in conflicting:
                    self._checkouts.note_viewed(worktree, time.time())

    def _timed_read(self, entries: list[WorktreeRegistered], at_once: bool) -> tuple[Details, float]:
        """In processor time, so that waiting for a slow checkout does not lengthen the pause for all."""
        began = time.thread_time()
        return self._reader.read(entries, at_once=at_once), time.thread_time() - began

    def _places(self, details: Details, items: Sequence[Item]) -> Places:
        blocked = waits.current(self._hub, self._leases, self._checkouts, self._day, self._waiters)
        return Places(self._hub, self._leases, self._checkouts, self._day, details, items, blocked)

"""Build the overview: which agent works where and on what, who waits for whom, and what happened today.

Nothing is gathered until a client asks. `Overview.snapshot` answers once, and `Overview.stream` keeps a client up to
date. `Overview.for_status` reads only some repositories, and uses no cache.
"""

import asyncio
import os
import time
from collections.abc import AsyncIterator, Collection, Iterator, Mapping, Sequence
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
from synapse_hub.core.claim import Claim
from synapse_hub.core.events import WorktreeRegistered
from synapse_hub.history_services.overview import waits
from synapse_hub.history_services.overview.attention import Attention
from synapse_hub.history_services.overview.day import MOST_SPANS, DayTimeline
from synapse_hub.history_services.overview.details import DetailReader, Details, Location, read_now
from synapse_hub.history_services.overview.places import Places, clock_ahead
from synapse_hub.history_services.overview.spelling import ViewSpelling, spelled_waits
from synapse_hub.service.scratch_worktrees import is_scratch
from synapse_hub.service.services import Services
from synapse_hub.service.shown_paths import SHOWN_PATHS
from synapse_hub.service.team import colleagues_claims, team_status
from synapse_hub.service.worktrees import agents_in
from synapse_hub.threads import in_own_thread

_DAY_S = 86_400.0
# Some changes produce no event, so a stream also polls at this interval.
_POLL_S = 0.4
_MIN_PAUSE_S = 0.1
# After building the view, or reading the details of the checkouts, pause for this many times as long as that took.
# However large the view is, each of the two then takes less than two percent of the hub's time.
_PAUSE_FACTOR = 80
_DETAILS_PAUSE_FACTOR = 50
_DETAILS_TIMEOUT_S = 5.0
_STATUS_LINE_TIMEOUT_S = 0.5
_KEEPALIVE_S = 15.0


class Overview:
    """Builds what `status`, the live view, the page and status lines show. Times are by the wall clock."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._hub = services.hub
        self._checkouts = services.checkouts
        self._day = DayTimeline(agent_names.person(os.environ))
        self.attention = Attention(services)
        self._spelling = ViewSpelling()
        self._lock = asyncio.Lock()
        self._pause_until = 0.0
        self._latest = b""
        self._reader = DetailReader(os.environ, services.actors)
        self._details = Details()
        self._reading: asyncio.Future[tuple[Details, float]] | None = None
        self._read_after = 0.0

    async def snapshot(self, max_paths: int = SHOWN_PATHS) -> OverviewData:
        """Build the whole overview as it is now, with up to ``max_paths`` for each claim and each remote branch."""
        async with self._lock:
            await self._catch_up()
            items, _ = await asyncio.gather(self.attention.items(at_once=True), self._read_details(at_once=True))
            return await self._with_real_spelling(self._build_view(items, max_paths))

    async def of_worktree(self, worktree: str) -> OverviewData:
        """Build a small overview with only one worktree's agents, and the items that need the user.

        Status lines request this at every prompt.
        """
        async with self._lock:
            await self._catch_up()
            items = await self.attention.items(at_once=True, patience_s=_STATUS_LINE_TIMEOUT_S)
            places = self._places(Details(), items).listed(worktree)
            return await self._with_real_spelling(
                OverviewData(needs_you=self._with_worktree_ids(items), worktrees=places)
            )

    async def for_status(self, worktrees: Collection[str], asker: str) -> OverviewData:
        """Build the rows and items of these worktrees, and of the others that Git lists in their repositories.

        Nothing comes from a cache, so the result has every change that was recorded before the request. The items are
        worded for the agent ``asker``. Claims and refusals are left out.
        """
        state = self._hub.state
        entries = [state.worktrees[worktree] for worktree in worktrees if worktree in state.worktrees]
        present = {entry.worktree: agents_in(self._services, entry.worktree) for entry in entries}
        details = await in_own_thread(read_now, os.environ, self._services.actors(), entries)
        running = await in_own_thread(spelled_waits, self._services.waiters.current(), details.locations)
        items = await self.attention.items_now(details, running, asker)
        places = Places(self._hub, (), self._checkouts, self._day, details, items, running)
        return OverviewData(needs_you=self._with_worktree_ids(items), worktrees=places.without_claims(present))

    async def _with_real_spelling(self, view: OverviewData) -> OverviewData:
        """Restore the case of paths that the hub has stored in lower case."""
        roots = {tree: from_wire(entry.root) for tree, entry in self._hub.state.worktrees.items()}
        return await self._spelling.restore(view, roots)

    def _with_worktree_ids(self, items: Sequence[Item]) -> list[ListedItem]:
        ids = {from_wire(entry.root): worktree for worktree, entry in self._hub.state.worktrees.items()}
        ids = {location.root: worktree for worktree, location in self._details.locations.items()} | ids
        return [item.listed(ids.get(item.root, "")) for item in items]

    def _build_view(self, items: Sequence[Item], max_paths: int = SHOWN_PATHS) -> OverviewData:
        ahead, since = clock_ahead(self._hub), self._hub.now() - _DAY_S
        news = [event for event in self._day.news if event.at > since]
        return OverviewData(
            needs_you=self._with_worktree_ids(items),
            worktrees=self._places(self._details, items, max_paths).listed(),
            spans=self._spans(since, ahead),
            news=[msgspec.structs.replace(event, at=int(event.at + ahead)) for event in news],
            activity=self._activity(),
            machines=self._machines(max_paths),
            unfinished=self._unfinished_tasks(),
            team_warnings=self._team_warnings(),
        )

    def _team_warnings(self) -> dict[str, str]:
        """Say why a team does not work on this machine, for example because its owner is away, by the team's name."""
        team, warnings = self._services.team, {}
        for name in team.known():
            if problem := team_status.problem(self._services, name, team.resolve(name)):
                warnings[name] = texts.safe(f"{problem.detail}. {problem.fix}", most=None)
        return warnings

    def _unfinished_tasks(self) -> list[Unfinished]:
        projects = {(entry.repository, entry.namespace) for entry in self._hub.state.worktrees.values()}
        unfinished = []
        for repository, namespace in sorted(projects):
            if tasks := self._services.unfinished.cached(namespace):
                unfinished.append(Unfinished(repository, texts.unfinished(tasks)))
        return unfinished

    def _machines(self, max_paths: int) -> list[RemoteMachine]:
        machines: list[Machine] = []
        for namespace in {entry.namespace for entry in self._hub.state.worktrees.values()}:
            machines += self._services.outlines.machines(namespace)
        return team_work.summarise(machines, self._checkouts.predicted, max_paths)

    def _spans(self, since: float, ahead: int) -> list[ClaimPeriod]:
        """List the periods for which claims were held after ``since``, a time on the hub's lease clock.

        ``ahead`` is the number of seconds that converts such a time to the wall clock.
        """
        reader = Reader(self._details.person)
        # `over` has the periods that have ended, and `held` those that still last.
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
        """Yield the overview as a Server-Sent Event, and yield it again whenever it has changed."""
        last_sent, silent_since = b"", 0.0
        async for _ in self._services.changes.subscribe(_POLL_S):
            # The event loop can end a sleep a little early, so check the time again.
            while (remaining := self._pause_until - time.monotonic()) > 0:
                await asyncio.sleep(remaining)
            view_json = await self._cached_json()
            if view_json != last_sent:
                last_sent, silent_since = view_json, time.monotonic()
                yield b'data: {"now":%.3f,"view":%b}\n\n' % (time.time(), view_json)
            elif time.monotonic() > silent_since + _KEEPALIVE_S:
                silent_since = time.monotonic()
                yield b": still here\n\n"

    async def _cached_json(self) -> bytes:
        """Return the overview as JSON. All streams share one copy, which is rebuilt only after a pause."""
        async with self._lock:
            if time.monotonic() >= self._pause_until:
                await self._catch_up()
                items, _ = await asyncio.gather(self.attention.items(at_once=False), self._read_details(at_once=False))
                began = time.thread_time()
                view = self._build_view(items)
                self._latest = msgspec.json.encode(view)
                cost = time.thread_time() - began
                if (spelled := await self._with_real_spelling(view)) != view:
                    self._latest = msgspec.json.encode(spelled)
                self._pause_until = time.monotonic() + max(_MIN_PAUSE_S, cost * _PAUSE_FACTOR)
            return self._latest

    async def _catch_up(self) -> None:
        """Bring the day's timeline up to date with the hub's journal of events."""
        upto = self._hub.state.seq
        if upto != self._day.seq:
            await asyncio.to_thread(self._day.catch_up, self._services.journal_path, upto)

    async def location(self, worktree: str) -> Location | None:
        """Return the location of a worktree, or None if the worktree is not in the overview."""
        if worktree not in self._details.locations:
            await self.snapshot()
        return self._details.locations.get(worktree)

    async def locations(self) -> Mapping[str, Location]:
        """Find where all worktrees are now, by id."""
        await self.snapshot()
        return self._details.locations

    async def _read_details(self, *, at_once: bool) -> None:
        """Refresh the details that have to be read from the checkouts. ``at_once`` skips the pause between reads.

        Only one thread reads at a time. If a disk hangs, the details go stale, but the rest of the overview stays
        current.
        """
        if self._reading is None:
            if not at_once and time.monotonic() < self._read_after:
                return
            entries = [entry for entry in self._hub.state.worktrees.values() if not is_scratch(entry)]
            self._reading = asyncio.ensure_future(in_own_thread(self._timed_read, entries, at_once))
            await asyncio.wait([self._reading], timeout=_DETAILS_TIMEOUT_S)
        if self._reading.done():
            reading, self._reading = self._reading, None
            self._details, cost = reading.result()
            self._read_after = time.monotonic() + cost * _DETAILS_PAUSE_FACTOR
            conflicting = conflict_items.by_worktree(self._checkouts.predicted)
            for worktree, details in self._details.checkouts.items():
                # The hub keeps the edit history of a viewed worktree up to date. Do not cause that work for a dormant
                # worktree just because it appears in the overview.
                if details.branch and details.branch.is_unused and not details.work:
                    continue
                # A worktree `matters` if it has something to show even while nobody works in it.
                if details.matters or self._details.locations[worktree].root in conflicting:
                    self._checkouts.note_viewed(worktree, time.time())

    def _timed_read(self, entries: list[WorktreeRegistered], at_once: bool) -> tuple[Details, float]:
        """Read the details, and return them with the processor time that this took.

        Elapsed time would include waiting for one slow checkout, and would lengthen the pause for all checkouts.
        """
        began = time.thread_time()
        return self._reader.read(entries, at_once=at_once), time.thread_time() - began

    def _places(self, details: Details, items: Sequence[Item], max_paths: int = SHOWN_PATHS) -> Places:
        blocked = waits.current(self._services, self._day)
        elsewhere = self._granted_elsewhere()
        return Places(self._hub, elsewhere, self._checkouts, self._day, details, items, blocked, max_paths)

    def _granted_elsewhere(self) -> Iterator[Claim]:
        """Yield the claims that other hubs have granted: all of this machine's, and the colleagues' explicit ones."""
        yield from (claim for _, claim in self._services.leases.own(self._hub.now()))
        yield from (claim for claim in colleagues_claims.reported(self._services) if claim.kind.is_lasting)

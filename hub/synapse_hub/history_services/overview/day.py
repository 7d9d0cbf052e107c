"""Build the overview's timeline of the last day from the hub's journal of events.

The timeline shows who held which claims, who is waiting after a refusal, and a feed of notable events (`News`).
"""

from collections import deque
from contextlib import closing

import msgspec

from synapse_git.agents import agent_names
from synapse_git.protocol.overview import News
from synapse_git.views import refusals
from synapse_git.views.reader import Reader
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.events import (
    ClaimDenied,
    ClaimGranted,
    ClaimReleased,
    ClaimRevoked,
    Event,
    ForeignEditSeen,
    GuardDenied,
    GuardOverridden,
    LeaseExpired,
    MessageSent,
    TaskHandedOff,
    WorkLost,
    kind_of,
)
from synapse_hub.history_services.overview.news import news
from synapse_hub.journal.sqlite_store import open_reader, read
from synapse_hub.service.shown_paths import shown_paths

# How many journal events the first read goes back, and how many ended claims and feed entries are kept.
_MAX_EVENTS = 20_000
MOST_SPANS = 600
_MAX_NEWS = 200


class Holding(msgspec.Struct):
    """A period in which an agent held a claim.

    Attributes:
        paths: the first few of the claimed paths.
        total: the number of all claimed paths.
        ended: None while the agent still holds the claim.
    """

    agent: str
    worktree: str
    paths: list[str]
    total: int
    begun: float
    ended: float | None = None


class Wait(msgspec.Struct):
    """An agent in ``worktree`` has been waiting since the time ``at`` for ``paths``, which ``holder`` holds."""

    at: float
    worktree: str
    holder: str = msgspec.field(name="owner")
    paths: list[str]


_SHOWN_EVENTS: tuple[type[Event], ...] = (
    *(ClaimGranted, TaskHandedOff, ClaimReleased, ClaimRevoked, LeaseExpired),
    *(ClaimDenied, GuardDenied, GuardOverridden, ForeignEditSeen, WorkLost, MessageSent),
)
_KINDS = frozenset(map(kind_of, _SHOWN_EVENTS))


class DayTimeline:
    """The timeline, built up event by event. ``person`` is the name under which the user makes claims.

    Attributes:
        seq: the number of the last event that was read.
        held: the claims that are currently held.
        over: the claims that have ended.
    """

    def __init__(self, person: str = "") -> None:
        self._reader = Reader(person)
        self._last_refusal: GuardDenied | None = None
        self.seq = 0
        self.held: dict[TaskKey, Holding] = {}
        self.over: deque[Holding] = deque(maxlen=MOST_SPANS)
        self.news: deque[News] = deque(maxlen=_MAX_NEWS)
        # The agents whose most recent action was a refused claim or edit. Each key is the agent and the task that
        # blocks it.
        self.waits: dict[tuple[str, TaskKey], Wait] = {}

    def follow(self, event: Event) -> None:
        match event:
            case ClaimGranted() | TaskHandedOff():
                self._hold(event.claim, event.at)
                self._clear_waits(event.claim.holder)
            case ClaimReleased(forced=False):
                self._end(event.key, event.at)
                self._clear_waits(event.holder)
            case ClaimReleased() | ClaimRevoked() | LeaseExpired():
                self._end(event.key, event.at)
            # With `moved`, nothing was refused, because the files had already changed.
            case ClaimDenied() | GuardDenied(moved=False, action="edit"):
                self._clear_waits(event.agent)
                for holder in event.holders:
                    self.waits[event.agent, holder.key] = Wait(
                        event.at, event.worktree, holder.agent, shown_paths(event.paths)
                    )
            case _:
                pass
        if isinstance(event, GuardDenied):
            self._drop_duplicate_refusal(event)
        if feed_entry := news(event, self._reader):
            self.news.append(feed_entry)

    def _drop_duplicate_refusal(self, refusal: GuardDenied) -> None:
        """Remove the previous feed entry if it is about the same tool call as ``refusal``.

        One refused call can produce two events, but should get only one line in the feed.
        """
        earlier, self._last_refusal = self._last_refusal, refusal
        if earlier and earlier.agent == refusal.agent and self.news and self.news[-1].at == earlier.at:
            holders = [holder.agent for holder in earlier.holders]
            if refusals.is_same_call(refusal.at - earlier.at, holders, refusal.reason_text):
                self.news.pop()

    def _clear_waits(self, agent: str) -> None:
        """Forget the agent's waits. It has done something else, so it no longer waits for what it was refused."""
        for key in [key for key in self.waits if key[0] == agent]:
            del self.waits[key]

    def _hold(self, claim: Claim, at: float) -> None:
        span = self.held.get(claim.key)
        if span and span.agent != claim.holder:
            self._end(claim.key, at)
            span = None
        if span is None:
            span = self.held[claim.key] = Holding(claim.holder, claim.worktree, [], 0, at)
        # A claim can shrink with each commit. Keep showing its largest extent.
        if len(claim.paths) >= span.total:
            span.paths, span.total = shown_paths(claim.paths), len(claim.paths)

    def _end(self, key: TaskKey, at: float) -> None:
        if span := self.held.pop(key, None):
            span.ended = at
            self.over.append(span)

    def catch_up(self, journal: str, upto: int) -> None:
        """Read the journal's new events, up to number ``upto``. This blocks, so keep it off the event loop."""
        after = self.seq or max(0, upto - _MAX_EVENTS)
        with closing(open_reader(journal)) as connection:
            for record in read(connection, after, upto, history=True):
                # `PROOF` is the prefix of the agent names that `doctor` uses for its trial runs.
                if record.kind in _KINDS and agent_names.PROOF.encode() not in record.body:
                    self.follow(record.event())
        self.seq = upto

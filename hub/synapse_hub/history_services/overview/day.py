"""The last day, read from the journal: who held what, who was refused, and the news."""

from __future__ import annotations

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

# How far back the journal is read for a first look, and how much of the day is told.
_MOST_EVENTS = 20_000
MOST_SPANS = 600
_MOST_NEWS = 200


class Holding(msgspec.Struct):
    """An agent held something from ``begun`` to ``ended``, None while it does. ``paths`` are the first of ``total``."""

    agent: str
    worktree: str
    paths: list[str]
    total: int
    begun: float
    ended: float | None = None


class Wait(msgspec.Struct):
    """Since ``at``, an agent in ``worktree`` needs ``paths``, which ``owner`` holds."""

    at: float
    worktree: str
    owner: str
    paths: list[str]


_TOLD: tuple[type[Event], ...] = (
    *(ClaimGranted, TaskHandedOff, ClaimReleased, ClaimRevoked, LeaseExpired),
    *(ClaimDenied, GuardDenied, GuardOverridden, ForeignEditSeen, WorkLost, MessageSent),
)
_KINDS = frozenset(map(kind_of, _TOLD))


class DayTimeline:
    """``person``: the name under which the person claims."""

    def __init__(self, person: str = "") -> None:
        self._reader = Reader(person)
        self._last_refusal: GuardDenied | None = None
        self.seq = 0
        self.held: dict[TaskKey, Holding] = {}
        self.over: deque[Holding] = deque(maxlen=MOST_SPANS)
        self.news: deque[News] = deque(maxlen=_MOST_NEWS)
        # The refused claim or edit that is the last thing each agent did, by agent and by the task in its way.
        self.waits: dict[tuple[str, TaskKey], Wait] = {}

    def follow(self, event: Event) -> None:
        match event:
            case ClaimGranted() | TaskHandedOff():
                self._hold(event.claim, event.at)
                self._moved_on(event.claim.owner)
            case ClaimReleased(forced=False):
                self._end(event.key, event.at)
                self._moved_on(event.owner)
            case ClaimReleased() | ClaimRevoked() | LeaseExpired():
                self._end(event.key, event.at)
            case ClaimDenied() | GuardDenied(moved=False, action="edit"):
                self._moved_on(event.agent)
                for one in event.holders:
                    self.waits[event.agent, one.key] = Wait(
                        event.at, event.worktree, one.owner, shown_paths(event.paths)
                    )
            case _:
                pass
        if isinstance(event, GuardDenied):
            self._drop_first_half(event)
        if told := news(event, self._reader):
            self.news.append(told)

    def _drop_first_half(self, refusal: GuardDenied) -> None:
        """One refused call gets one line, though it may have left two events."""
        earlier, self._last_refusal = self._last_refusal, refusal
        if earlier and earlier.agent == refusal.agent and self.news and self.news[-1].at == earlier.at:
            holders = [holder.owner for holder in earlier.holders]
            if refusals.is_same_call(refusal.at - earlier.at, holders, refusal.reason_text):
                self.news.pop()

    def _moved_on(self, agent: str) -> None:
        """An agent that does something else is not waiting for what it was refused."""
        for key in [key for key in self.waits if key[0] == agent]:
            del self.waits[key]

    def _hold(self, claim: Claim, at: float) -> None:
        span = self.held.get(claim.key)
        if span and span.agent != claim.owner:
            self._end(claim.key, at)
            span = None
        if span is None:
            span = self.held[claim.key] = Holding(claim.owner, claim.worktree, [], 0, at)
        if len(claim.paths) >= span.total:  # it may get smaller, commit by commit
            span.paths, span.total = shown_paths(claim.paths), len(claim.paths)

    def _end(self, key: TaskKey, at: float) -> None:
        if span := self.held.pop(key, None):
            span.ended = at
            self.over.append(span)

    def catch_up(self, journal: str, upto: int) -> None:
        """Read what the journal says up to the event ``upto``. Not for the event loop."""
        after = self.seq or max(0, upto - _MOST_EVENTS)
        with closing(open_reader(journal)) as connection:
            for record in read(connection, after, upto, history=True):
                if record.kind in _KINDS and agent_names.PROOF.encode() not in record.body:
                    self.follow(record.event())
        self.seq = upto

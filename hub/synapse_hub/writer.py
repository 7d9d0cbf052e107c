"""The hub's single writer thread, and the state that it publishes to readers.

The writer takes all queued commands, and decides them in order on a candidate state. It journals their events in one
transaction, and only then publishes that state and answers. Readers take the published state and never wait.

Messages are synced like claims. All events share one hash chain, so an unsynced message would either stay hidden until
the next claim, or be shown and then lost in a power cut.
"""

from __future__ import annotations

import logging
import queue
import threading
import time
import uuid
from bisect import bisect_left
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec
from msgspec.structs import replace

from synapse_hub.clock import ABSURDLY_AHEAD_S, Clock
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.commands import Command, EndSessions, ExpireDue, Keyed, ProbeJournal, ReanchorLeases
from synapse_hub.core.decide import decide
from synapse_hub.core.events import ClaimGranted, ClaimReleased, Event, LeaseExpired, NamespaceGoverned, TaskHandedOff
from synapse_hub.core.refusals import Outcome, Refusal
from synapse_hub.core.state import State, apply_all
from synapse_hub.journal.journal import Journal, JournalBroken, Mark
from synapse_hub.journal.rows_and_snapshots import Snapshot, capture
from synapse_hub.journal.sqlite_store import LedByAnother, StoreError
from synapse_hub.waiting_claims import Deadline, DueLeases, WaitQueue

MAX_BATCH = 256
# Upper bounds of the histogram of batch durations in the metrics.
BATCH_BOUNDS_S = (0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0)
# How often a writer that lost its journal tries to recover it.
_RECOVER_S = 0.5
# The writer's sleep, which does not count a suspended machine's, is never longer than this while leases live.
_LONGEST_SLEEP_S = 30.0
# While somebody waits, connections are looked at this often.
_WAITING_SLEEP_S = 1.0
_SWEEP_CHUNK = 500
# Compaction deletes old rows a chunk at a time: after a moment without requests, or after so many batches.
_COMPACT_PAUSE_S = 0.05
_COMPACT_AFTER_BATCHES = 32

log = logging.getLogger("synapse_hub")


class Answered(msgspec.Struct, frozen=True):
    """An outcome with the ``seq`` and ``now`` it was decided at."""

    outcome: Outcome
    seq: int
    now: float


Reply = Callable[[Answered], None]
Subscriber = Callable[[Sequence[Event]], None]
# As callers on the event loop see the writer.
Transact = Callable[[Command], Awaitable[Answered]]


@dataclass(frozen=True, slots=True, eq=False)
class Ticket:
    """A command in the writer's queue, with the callback for its answer."""

    command: Command
    reply: Reply = lambda _: None
    deadline: Deadline | None = None


class Hub:
    """The one thread that decides commands, journals them and publishes the state.

    ``on_bug`` is called when the writer is about to end by an unforeseen error, ``on_lead`` before it grants
    from a journal that another hub may have written to.
    """

    def __init__(
        self,
        journal: Journal,
        clock: Clock,
        *,
        state: State,
        on_bug: Callable[[], None] = lambda: None,
        on_lead: Callable[[], None] = lambda: None,
    ) -> None:
        self._journal = journal
        self._clock = clock
        self._subscribers: tuple[Subscriber, ...] = ()
        self._on_bug = on_bug
        self._on_lead = on_lead
        self._state = state
        # How often something happened, by kind and name, and how long batches took: for `GET /v2/metrics`.
        self.counts = Counter[tuple[str, str]]()
        self.batch_seconds = 0.0
        self.batches = [0] * (len(BATCH_BOUNDS_S) + 1)
        self._last_now = 0.0
        # Up to which event the journal told everything when this hub began to grant.
        self.began_at = state.seq
        self._inbox: queue.SimpleQueue[Ticket | Snapshot | None] = queue.SimpleQueue()
        self._due = DueLeases(state)
        self._wait_queue = WaitQueue[Ticket]()
        # Tasks that ended, or hold less than before, for those who wait for them.
        self._freed: set[TaskKey] = set()
        self._capturing = False
        self._needs_compaction = True
        self._batches_since_compaction = 0
        self._suspect_batch = ""
        # A shared journal has another leader when the hub starts, or none.
        self._shared = self._behind = not journal.leads
        self._term = journal.term
        # Why nothing can be granted now.
        self._trouble = ""
        # When the writer began to decide on what is not published yet.
        self._deciding_since: float | None = None
        self._writer = threading.Thread(target=self._run, name="writer", daemon=True)

    # ---- for everybody ----

    @property
    def state(self) -> State:
        """The published state: everything in it is committed. Spec: INV-JA-1."""
        return self._state

    @property
    def granting(self) -> bool:
        """Can this hub grant claims now?"""
        return not (self._suspect_batch or self.behind)

    @property
    def behind(self) -> bool:
        """May another hub lead, so that `state` is out of date? Check this after you have built an answer from it."""
        return self._behind or not self._journal.leads

    @property
    def unavailable(self) -> Refusal:
        """The refusal for every command while the hub cannot grant."""
        detail, fix = self._trouble or "this hub has just started", "See which hub leads: synapse-git team status"
        if not self._shared:
            detail = "the journal cannot be written, so nothing can be granted or released now"
            fix = "Free the disk and look at the hub's log: synapse-git hub status"
        return Refusal("JOURNAL_UNAVAILABLE", detail, fix)

    @property
    def waiting(self) -> int:
        """How many claims wait for others to end."""
        return len(self._wait_queue)

    @property
    def hub_id(self) -> str:
        """The id by which clients and peers know this hub's journal."""
        return self._journal.hub_id

    @property
    def mark(self) -> Mark:
        """How far the journal is covered by a full sync."""
        return self._journal.mark

    def now(self) -> float:
        """The lease clock, never behind the last decision."""
        return max(self._clock.now(), self._last_now)

    def known_until(self) -> float:
        """Return the time up to which `state` has every decision. Ask before you read `state`."""
        now, deciding_since = self.now(), self._deciding_since
        return now if deciding_since is None else min(now, deciding_since)

    def subscribe(self, subscriber: Subscriber) -> None:
        """Call ``subscriber`` in the writer's thread with the events of each batch; with none after a reload."""
        self._subscribers = (*self._subscribers, subscriber)

    def unsubscribe(self, subscriber: Subscriber) -> None:
        """End a subscription of `subscribe`."""
        self._subscribers = tuple(one for one in self._subscribers if one is not subscriber)

    def _notify(self, events: Sequence[Event]) -> None:
        for subscriber in self._subscribers:
            subscriber(events)

    def start(self) -> None:
        """Start the writer's thread."""
        if self.granting:
            self._prepare_to_grant()
        self._writer.start()

    def _prepare_to_grant(self) -> None:
        """Prepare to grant: correct the leases of a clock that was far ahead, and end the previous hub's sessions."""
        ahead_s = self._state.last_at - self._clock.now()
        if ahead_s > ABSURDLY_AHEAD_S:
            log.warning(
                "the last event lies %d days ahead of this machine's clock; leases follow the clock", ahead_s // 86_400
            )
            self.submit(ReanchorLeases(ahead_s=ahead_s))
        if live := self._state.names.live:
            # Whoever was connected to the hub before is not connected to this one.
            sessions = tuple((agent, bound.secret_sha256) for agent, bound in live.items())
            self.submit(EndSessions(sessions=sessions))

    def stop(self) -> None:
        """Answer the queued commands, close the journal, and end the writer's thread."""
        self._inbox.put(None)
        self._writer.join()

    def submit(self, command: Command, reply: Reply = lambda _: None, deadline: Deadline | None = None) -> None:
        """Queue ``command``; ``reply`` is called once, from the writer's thread, when its outcome is durable.

        A caller that goes away changes nothing: what was committed stays (Spec: INV-JA-3). A blocked claim waits
        until ``deadline`` for the others to end.
        """
        self._inbox.put(Ticket(command, reply, deadline))

    def transact(self, command: Command) -> Answered:
        """Submit ``command``, and block until its outcome is durable."""
        done: queue.SimpleQueue[Answered] = queue.SimpleQueue()
        self.submit(command, done.put)
        return done.get()

    # ---- the writer's thread ----

    def _run(self) -> None:
        """Run the writer's loop. After a bug, ``on_bug`` ends the hub, since nobody would get an answer."""
        try:
            if not self.granting:
                self._recover()
            while self._run_once():
                pass
        except BaseException:
            log.critical("a bug in the writer", exc_info=True)
            self._on_bug()
            raise
        self._journal.close()

    def _run_once(self) -> bool:
        """Decide one batch, and then expire leases, retry waiters and compact. False once `stop` was called."""
        tickets, more = self._next_batch()
        if self.granting:
            self._transact_batch(tickets)
        else:
            self._refuse(tickets)
            self._recover()
        if self.granting and (due := self._due.pop_expired(self._state, self.now(), _SWEEP_CHUNK)):
            self._transact_batch([Ticket(ExpireDue(tasks=tuple(due)))])
        self._retry_waiters(final=not more)
        if self.granting:
            self._snapshot_if_due()
            self._compact(busy=bool(tickets))
        return more

    def _next_batch(self) -> tuple[list[Ticket], bool]:
        """Wait for commands until a timer is due. Returns at most one batch, and False once `stop` was called."""
        tickets: list[Ticket] = []
        try:
            item = self._inbox.get(timeout=self._idle_timeout_s())
            while item is not None:
                if isinstance(item, Snapshot):
                    self._save_snapshot(item)
                else:
                    tickets.append(item)
                if len(tickets) >= MAX_BATCH:
                    return tickets, True
                item = self._inbox.get_nowait()
        except queue.Empty:
            return tickets, True
        return tickets, False

    def _idle_timeout_s(self) -> float | None:
        if not self.granting:
            return _RECOVER_S
        if self._needs_compaction:
            return _COMPACT_PAUSE_S
        due = [at for at in (self._due.next_at(), self._wait_queue.next_at()) if at is not None]
        if self._shared:
            due.append(self.now() + _RECOVER_S)  # another hub may have taken over
        if not due:
            return None
        longest = _WAITING_SLEEP_S if len(self._wait_queue) else _LONGEST_SLEEP_S
        return min(max(min(due) - self.now(), 0.0), longest)

    def _transact_batch(self, tickets: Sequence[Ticket]) -> None:
        if not tickets:
            return
        began = time.monotonic()
        self._deciding_since = self.now()
        candidate, events, answers = self._state, list[Event](), list[Answered]()
        anybody_waits = len(self._wait_queue) or any(ticket.deadline for ticket in tickets)
        for ticket in tickets:
            self._last_now = now = self.now()
            outcome = decide(candidate, ticket.command, now)
            if ticket in self._wait_queue and isinstance(outcome, Refusal):
                outcome = replace(outcome, events=())  # its denial is on record since it came
            if anybody_waits:
                self._freed.update(task for event in outcome.events if (task := _freed(candidate, event)))
                if any(isinstance(event, NamespaceGoverned) for event in outcome.events):
                    self._freed |= self._wait_queue.tasks()  # they may have to wait at another hub now
            candidate = apply_all(candidate, outcome.events)
            events += outcome.events
            answers.append(Answered(outcome, candidate.seq, now))
        batch = uuid.uuid4().hex
        try:
            if events:
                self._journal.append(events, batch, candidate.epoch)
            elif any(isinstance(ticket.command, ProbeJournal) for ticket in tickets):
                self._journal.probe()
        except StoreError:
            log.exception("the journal failed; granting stops until it is recovered")
            self._suspect_batch = batch
            self._refuse(tickets)
            return
        self._publish(candidate, events)
        for ticket, answer in zip(tickets, answers, strict=True):
            self._answer(ticket, answer)
        took = time.monotonic() - began
        self.batches[bisect_left(BATCH_BOUNDS_S, took)] += 1
        self.batch_seconds += took

    def _publish(self, state: State, events: Sequence[Event]) -> None:
        self._state, self._deciding_since = state, None
        if events:
            self._due.add_leases(events)
            self._notify(events)

    def _answer(self, ticket: Ticket, answer: Answered) -> None:
        """Reply, or let a refused claim wait until its deadline."""
        outcome = answer.outcome
        if ticket.deadline and isinstance(outcome, Refusal):
            refused = self._wait_queue.admit(ticket, _inner(ticket), ticket.deadline, outcome, answer.now)
            if refused is None:
                return
            answer = replace(answer, outcome=refused)
        self._reply(ticket, answer)

    def _reply(self, ticket: Ticket, answer: Answered) -> None:
        self._wait_queue.leave(ticket)
        outcome = answer.outcome
        if isinstance(outcome, Refusal):
            waiting = self._wait_queue.waiting_for({conflict.claim.key for conflict in outcome.conflicts})
            answer = replace(answer, outcome=replace(outcome, waiting=len(waiting)))
            self.counts["refusals", outcome.reason] += 1
        else:
            self.counts["commands", type(_inner(ticket)).__name__] += 1
        ticket.reply(answer)

    def _retry_waiters(self, *, final: bool) -> None:
        """End the waits that have timed out, and retry those whose claims may be free, in order of arrival."""
        for ticket, refusal in self._wait_queue.ended(float("inf") if final else self.now()):
            self._reply(ticket, Answered(refusal, self._state.seq, self.now()))
        while self._freed and self.granting:
            freed, self._freed = self._freed, set()
            self._transact_batch(self._wait_queue.waiting_for(freed))

    # ---- the journal ----

    def _refuse(self, tickets: Iterable[Ticket]) -> None:
        """Answer JOURNAL_UNAVAILABLE. The outcome is unknown until a retry with the same key. Spec: INV-JA-2."""
        for ticket in tickets:
            self._reply(ticket, Answered(self.unavailable, self._state.seq, self.now()))

    def _recover(self) -> None:
        """Grant again, if the journal can be written and is this hub's to write."""
        self._behind = self.behind
        try:
            state, committed = self._journal.recover(self._suspect_batch)
        except (JournalBroken, StoreError, OSError) as error:
            why = "this hub stands by" if isinstance(error, LedByAnother) else "nothing can be granted now"
            if self._trouble != (trouble := f"{why}: {error}"):  # it is tried again and again
                self._trouble = trouble
                log.warning("%s", trouble)
            return
        if self._suspect_batch:
            log.warning("the journal is recovered; the batch in doubt was %scommitted", "" if committed else "not ")
        if self._term != self._journal.term:
            self._on_lead()
            self.began_at = state.seq
        self._due = DueLeases(state)
        self._last_now = max(self._last_now, state.last_at)
        self._freed = self._wait_queue.tasks()  # the batch in doubt may have ended any of it
        self._state = state
        self._suspect_batch, self._deciding_since, self._trouble, self._behind = "", None, "", False
        self._notify([])
        if self._term != self._journal.term:
            self._term = self._journal.term
            self._prepare_to_grant()

    def _snapshot_if_due(self) -> None:
        """Capture a snapshot in another thread. The state is immutable, so the writer can go on."""
        if not self._capturing and self._journal.snapshot_due():
            self._capturing = True
            state, head = self._state, self._journal.head
            threading.Thread(target=lambda: self._inbox.put(capture(state, head)), name="snapshot", daemon=True).start()

    def _compact(self, *, busy: bool) -> None:
        """Delete a chunk of old rows while nobody waits for an answer, and now and then under constant load."""
        if busy:
            self._batches_since_compaction += 1
        if self._needs_compaction and (not busy or self._batches_since_compaction >= _COMPACT_AFTER_BATCHES):
            self._batches_since_compaction = 0
            try:
                self._needs_compaction = self._journal.compact()
            except StoreError as error:
                self._needs_compaction = False
                log.warning("the journal could not be compacted: %s", error)

    def _save_snapshot(self, snapshot: Snapshot) -> None:
        """Store a finished snapshot. A failure costs nothing but a longer replay."""
        self._capturing = False
        try:
            self._journal.keep(snapshot)
            self._needs_compaction = True
        except StoreError as error:
            log.warning("a snapshot could not be kept: %s", error)


def _inner(ticket: Ticket) -> Any:
    return ticket.command.command if isinstance(ticket.command, Keyed) else ticket.command


def _freed(state: State, event: Event) -> TaskKey | None:
    """Return the task that ``event`` ends, narrows or hands over, if there is one."""
    if isinstance(event, ClaimReleased | LeaseExpired):
        return event.key
    if not isinstance(event, ClaimGranted | TaskHandedOff):
        return None
    before, claim = state.claims.get(event.claim.key), event.claim
    return claim.key if before and not _keeps(before, claim) else None


def _keeps(before: Claim, claim: Claim) -> bool:
    """Does ``claim`` still keep others from all that it did ``before``?"""
    if (before.owner, before.worktree) != (claim.owner, claim.worktree):
        return False
    return not claim.paths or set(before.scope()) <= set(claim.scope())

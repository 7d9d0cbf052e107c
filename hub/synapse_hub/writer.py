"""The hub's single writer thread, which makes all changes to the hub's state.

The writer takes a batch of queued commands, and decides them in order against a candidate copy of the state. It appends
the resulting events to the journal (the durable log) in one transaction. Only then does it publish the new state and
answer the commands. Readers use the published state, and never wait. Start reading at `Hub._run_once`.

Several hubs may share one journal in a database. Only one of them "leads", which means that it may write. The others
stand by.

Every event is synced to disk before it is published, even a mere message between agents. Messages cannot skip the sync,
because they form one hash chain with the claims. An unsynced message could be shown and then lost in a power cut,
unless it stayed hidden until the next claim was synced.

A code after "Spec:" names an invariant in docs/internals/invariants.md.
"""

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

from synapse_hub.clock import ABSURDLY_AHEAD_S, Clock, LeaseClock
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
# How often the writer tries to recover a journal that it cannot write to.
_RECOVER_S = 0.5
# The longest that the writer sleeps while there are leases. Its timer does not count time during which the machine is
# suspended, but leases do.
_LONGEST_SLEEP_S = 30.0
# While requests are waiting, the writer checks this often whether their clients are still connected.
_WAITING_SLEEP_S = 1.0
# The most leases to expire in one batch.
_SWEEP_CHUNK = 500
# Compaction deletes old journal rows one chunk at a time. It runs after this long without requests or, under constant
# load, after this many batches.
_COMPACT_PAUSE_S = 0.05
_COMPACT_AFTER_BATCHES = 32

log = logging.getLogger("synapse_hub")


class Answered(msgspec.Struct, frozen=True):
    """The outcome of a command, with the latest event number (``seq``) and the time at which it was decided."""

    outcome: Outcome
    seq: int
    now: float


Reply = Callable[[Answered], None]
Subscriber = Callable[[Sequence[Event]], None]
# The writer's interface for callers on the event loop.
Transact = Callable[[Command], Awaitable[Answered]]


@dataclass(frozen=True, slots=True, eq=False)
class Ticket:
    """A command in the writer's queue, with the callback for its answer."""

    command: Command
    reply: Reply = lambda _: None
    deadline: Deadline | None = None


class Hub:
    """The writer thread, which decides commands, journals their events, and publishes the state.

    Args:
        on_bug: called when an unexpected exception is about to end the writer.
        on_lead: called before this hub starts to grant claims from a journal that another hub may have written to.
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
        # Metrics for `GET /v2/metrics`: counts by kind and name, and the total and a histogram of batch durations.
        self.counts = Counter[tuple[str, str]]()
        self.batch_seconds = 0.0
        self.batches = [0] * (len(BATCH_BOUNDS_S) + 1)
        self._last_now = 0.0
        # An event number, not a time: the journal's last event when this hub began to grant claims.
        self.began_at = state.seq
        self._inbox: queue.SimpleQueue[Ticket | Snapshot | None] = queue.SimpleQueue()
        self._due = DueLeases(state)
        self._wait_queue = WaitQueue[Ticket]()
        # Tasks whose claims have ended or now cover less. Requests that wait for these tasks are retried.
        self._freed_tasks: set[TaskKey] = set()
        self._capturing = False
        self._needs_compaction = True
        self._batches_since_compaction = 0
        # The id of a batch whose write has failed, and which may or may not be in the journal. '' if there is none.
        self._suspect_batch = ""
        # `_shared` is true if other hubs use this journal too. A hub never leads a shared journal when it starts, so
        # `leads` shows which kind it is. `_behind` stays true until this hub leads and has reloaded the state.
        self._shared = self._behind = not journal.leads
        # The journal's term changes each time this hub becomes the leader.
        self._term = journal.term
        # Why the hub cannot grant claims at the moment, or '' if no reason is known.
        self._unavailable_reason = ""
        # When the writer began to decide the batch that is not published yet. None if there is no such batch.
        self._deciding_since: float | None = None
        self._writer = threading.Thread(target=self._run, name="writer", daemon=True)

    # ---- for any thread ----

    @property
    def state(self) -> State:
        """The published state: everything in it is committed. Spec: INV-JA-1."""
        return self._state

    @property
    def granting(self) -> bool:
        """True if this hub can grant claims now."""
        return not (self._suspect_batch or self.behind)

    @property
    def behind(self) -> bool:
        """True if another hub may be the leader, so that `state` may be out of date.

        Check this after you have built an answer from `state`, since another hub may take over while you build it.
        """
        return self._behind or not self._journal.leads

    @property
    def unavailable(self) -> Refusal:
        """The refusal for every command while the hub cannot grant."""
        detail, fix = (
            self._unavailable_reason or "this hub has just started",
            "See which hub leads: synapse-git team status",
        )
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
        """The journal's high-water mark: the last event that is fully synced to disk."""
        return self._journal.mark

    def now(self) -> float:
        """Return the time on the lease clock, but never a time before the last decision."""
        return max(self._clock.now(), self._last_now)

    def known_until(self) -> float:
        """Return the time up to which `state` includes every decision. Call this before you read `state`."""
        now, deciding_since = self.now(), self._deciding_since
        return now if deciding_since is None else min(now, deciding_since)

    def subscribe(self, subscriber: Subscriber) -> None:
        """Have ``subscriber`` called in the writer's thread with the events of each batch.

        After the state is reloaded from the journal, ``subscriber`` is called with no events.
        """
        self._subscribers = (*self._subscribers, subscriber)

    def unsubscribe(self, subscriber: Subscriber) -> None:
        """Stop calling ``subscriber``."""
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
        """Correct leases that were granted by a clock that was ahead or behind, and end the previous hub's sessions."""
        ahead_s = self._state.last_at - self._clock.now()
        if ahead_s > ABSURDLY_AHEAD_S:
            log.warning(
                "the last event lies %d days ahead of this machine's clock; leases follow the clock", ahead_s // 86_400
            )
            self.submit(ReanchorLeases(ahead_s=ahead_s))
        elif isinstance(self._clock, LeaseClock) and (skipped_s := self._clock.skipped_since(self._state.last_at)):
            self.submit(ReanchorLeases(ahead_s=-skipped_s))
        if live := self._state.names.live:
            # `live` has the agent names that are bound to an open session. Those sessions were connected to the
            # previous hub, and are not connected to this one.
            sessions = tuple((agent, bound.secret_sha256) for agent, bound in live.items())
            self.submit(EndSessions(sessions=sessions))

    def stop(self) -> None:
        """Answer the queued commands, close the journal, and end the writer's thread."""
        self._inbox.put(None)
        self._writer.join()

    def submit(self, command: Command, reply: Reply = lambda _: None, deadline: Deadline | None = None) -> None:
        """Queue ``command``. The writer's thread calls ``reply`` once, when the outcome is durable.

        If the caller goes away, whatever was committed stays committed (Spec: INV-JA-3). With a ``deadline``, a claim
        request that other claims block waits until then for those claims to end.
        """
        self._inbox.put(Ticket(command, reply, deadline))

    def transact(self, command: Command) -> Answered:
        """Submit ``command``, and block until its outcome is durable."""
        done: queue.SimpleQueue[Answered] = queue.SimpleQueue()
        self.submit(command, done.put)
        return done.get()

    # ---- the writer's thread ----

    def _run(self) -> None:
        """Run the writer's loop. After a bug, ``on_bug`` ends the hub, since nothing would be answered any more."""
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
        """Decide one batch, then expire leases, retry waiting requests and compact. Return false after `stop`."""
        tickets, keep_running = self._next_batch()
        # A hub that only begins to grant in this round must first run the commands of `_prepare_to_grant`.
        was_granting = self.granting
        if was_granting:
            self._transact_batch(tickets)
        else:
            self._refuse(tickets)
            self._recover()
        if was_granting and self.granting and (expired := self._due.pop_expired(self._state, self.now(), _SWEEP_CHUNK)):
            self._transact_batch([Ticket(ExpireDue(tasks=tuple(expired)))])
        self._retry_waiters(final=not keep_running)
        if self.granting:
            self._snapshot_if_due()
            self._compact(busy=bool(tickets))
        return keep_running

    def _next_batch(self) -> tuple[list[Ticket], bool]:
        """Wait for commands until a timer is due. Return at most one batch, and a flag that is false after `stop`."""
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
        """Return how long the writer may wait for a command, or None for no limit."""
        if not self.granting:
            return _RECOVER_S
        if self._needs_compaction:
            return _COMPACT_PAUSE_S
        wake_times = [at for at in (self._due.next_at(), self._wait_queue.next_at()) if at is not None]
        if self._shared:
            wake_times.append(self.now() + _RECOVER_S)  # another hub may have taken over
        if not wake_times:
            return None
        longest = _WAITING_SLEEP_S if len(self._wait_queue) else _LONGEST_SLEEP_S
        return min(max(min(wake_times) - self.now(), 0.0), longest)

    def _transact_batch(self, tickets: Sequence[Ticket]) -> None:
        """Decide the commands, journal their events in one transaction, publish the new state, and answer."""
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
                # This is a retry of a waiting request. Its refusal was journaled when it first arrived.
                outcome = replace(outcome, events=())
            if anybody_waits:
                self._freed_tasks.update(task for event in outcome.events if (task := _task_freed_by(candidate, event)))
                if any(isinstance(event, NamespaceGoverned) for event in outcome.events):
                    # The namespace may have a new owner, and the waiting requests may then have to wait at another hub.
                    self._freed_tasks |= self._wait_queue.tasks()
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
        """Send the answer, unless it is a refusal and the request can wait until its deadline."""
        outcome = answer.outcome
        if ticket.deadline and isinstance(outcome, Refusal):
            refused = self._wait_queue.admit(ticket, _unwrapped_command(ticket), ticket.deadline, outcome, answer.now)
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
            self.counts["commands", type(_unwrapped_command(ticket)).__name__] += 1
        ticket.reply(answer)

    def _retry_waiters(self, *, final: bool) -> None:
        """Refuse the waiting requests that have timed out, and retry those that may succeed now, in order of arrival.

        If ``final`` is true, the hub is stopping, and all waiting requests are refused.
        """
        for ticket, refusal in self._wait_queue.ended(float("inf") if final else self.now()):
            self._reply(ticket, Answered(refusal, self._state.seq, self.now()))
        while self._freed_tasks and self.granting:
            freed, self._freed_tasks = self._freed_tasks, set()
            self._transact_batch(self._wait_queue.waiting_for(freed))

    # ---- the journal ----

    def _refuse(self, tickets: Iterable[Ticket]) -> None:
        """Answer each ticket with JOURNAL_UNAVAILABLE.

        The client cannot know whether its command took effect until it retries with the same idempotency key. Spec:
        INV-JA-2.
        """
        for ticket in tickets:
            self._reply(ticket, Answered(self.unavailable, self._state.seq, self.now()))

    def _recover(self) -> None:
        """Reload the state from the journal and resume granting, if the journal is writable and this hub leads."""
        self._behind = self.behind
        try:
            state, committed = self._journal.recover(self._suspect_batch)
        except (JournalBroken, StoreError, OSError) as error:
            why = "this hub stands by" if isinstance(error, LedByAnother) else "nothing can be granted now"
            # Recovery is retried constantly, so log only when the reason changes.
            if self._unavailable_reason != (trouble := f"{why}: {error}"):
                self._unavailable_reason = trouble
                log.warning("%s", trouble)
            return
        if self._suspect_batch:
            log.warning("the journal is recovered; the batch in doubt was %scommitted", "" if committed else "not ")
        if self._term != self._journal.term:
            self._on_lead()
            self.began_at = state.seq
        self._due = DueLeases(state)
        self._last_now = max(self._last_now, state.last_at)
        # The failed batch may have been committed, and may have ended any claim. So retry all waiting requests.
        self._freed_tasks = self._wait_queue.tasks()
        self._state = state
        self._suspect_batch, self._deciding_since, self._unavailable_reason, self._behind = "", None, "", False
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
        """Delete a chunk of old journal rows if the writer is idle, and occasionally under constant load."""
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
        """Store a finished snapshot. If that fails, the only cost is a longer replay at the next start."""
        self._capturing = False
        try:
            self._journal.keep(snapshot)
            self._needs_compaction = True
        except StoreError as error:
            log.warning("a snapshot could not be kept: %s", error)


def _unwrapped_command(ticket: Ticket) -> Any:
    """Return the ticket's command without its idempotency key."""
    return ticket.command.command if isinstance(ticket.command, Keyed) else ticket.command


def _task_freed_by(state: State, event: Event) -> TaskKey | None:
    """Return the task that ``event`` ends, narrows or hands over, if there is one."""
    if isinstance(event, ClaimReleased | LeaseExpired):
        return event.key
    if not isinstance(event, ClaimGranted | TaskHandedOff):
        return None
    before, claim = state.claims.get(event.claim.key), event.claim
    return claim.key if before and not _blocks_as_much(before, claim) else None


def _blocks_as_much(before: Claim, claim: Claim) -> bool:
    """Return true if ``claim`` still blocks others from everything that its previous version ``before`` did."""
    if (before.holder, before.worktree) != (claim.holder, claim.worktree):
        return False
    return not claim.paths or set(before.scope()) <= set(claim.scope())

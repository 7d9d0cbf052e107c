"""The two queues of the hub's writer thread: claim requests that are waiting, and leases in order of expiry.

If Ben asks for a file that Ana has claimed, his request can wait in `WaitQueue` until her claim ends. `DueLeases` tells
the writer which claims have expired. Each claim belongs to one task, so a `TaskKey` identifies a claim.

A waiting request reserves nothing, and ends when its client disconnects. Nothing here is stored on disk: after a
restart, clients ask again.
"""

import heapq
from collections.abc import Callable, Collection, Hashable, Iterable

import msgspec

from synapse_git.agents import agent_names
from synapse_git.base.claim_kinds import ClaimKind
from synapse_git.base.constants import MAX_WAITERS
from synapse_hub.core import refusals
from synapse_hub.core.claim import TaskKey
from synapse_hub.core.commands import TakeClaim
from synapse_hub.core.events import ClaimGranted, ClaimRevoked, Event, TaskHandedOff
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State

# The refusals for which waiting can help, because the blocking claim may end.
_TEMPORARY_REFUSALS = ("LEASE_LIVE", "SCOPE_CONFLICT")


class Deadline(msgspec.Struct, frozen=True):
    """When a waiting request gives up: at ``until`` on the lease clock, or as soon as ``alive`` returns false."""

    until: float
    alive: Callable[[], bool]


class Waiter(msgspec.Struct, frozen=True):
    """A claim request that was refused, and waits to be retried.

    A "holder" is an agent's name or, for a claim of ``synapse-git run``, the id of that process.

    Attributes:
        stalled: the holders that cannot release their own claims while this request waits.
        holders: the holders that this request waits for.
        tasks: the tasks whose claims must end first.
    """

    stalled: frozenset[str]
    deadline: Deadline
    refusal: Refusal
    holders: frozenset[str]
    tasks: frozenset[TaskKey]


class WaitQueue[T: Hashable]:
    """The waiting claim requests, in order of arrival. The caller identifies each request by a key of type ``T``."""

    def __init__(self) -> None:
        self._waiters: dict[T, Waiter] = {}

    def __len__(self) -> int:
        return len(self._waiters)

    def __contains__(self, one: T) -> bool:
        return one in self._waiters

    def next_at(self) -> float | None:
        """Return the time at which the first request times out, or None if the queue is empty."""
        return min((waiter.deadline.until for waiter in self._waiters.values()), default=None)

    def admit(self, one: T, command: TakeClaim, deadline: Deadline, refusal: Refusal, now: float) -> Refusal | None:
        """Queue the refused request ``one``, or keep it queued, and return None.

        Return a refusal instead if waiting is useless or would deadlock, or if the queue is full.
        """
        if refusal.reason not in _TEMPORARY_REFUSALS or deadline.until <= now or not deadline.alive():
            return refusal
        stalled = _stalled_by(command)
        # Two kinds of claims end even if their holder is waiting, and so cannot cause a deadlock: a revoked claim, and
        # the claim that `synapse-git with` holds while its command runs.
        holders = frozenset(
            conflict.claim.process or conflict.claim.holder
            for conflict in refusal.conflicts
            if not conflict.claim.revoked and conflict.claim.kind is not ClaimKind.COMMAND
        )
        if self._waits_for(holders, stalled):
            holder = refusal.conflicts[0].claim.holder
            return Refusal("WAIT_CYCLE", *refusals.wait_cycle(command.agent, holder), refusal.conflicts)
        if len(self._waiters) >= MAX_WAITERS and one not in self._waiters:
            return Refusal("QUOTA_EXCEEDED", f"{MAX_WAITERS} claims wait already", "Try again later")
        tasks = frozenset(conflict.claim.key for conflict in refusal.conflicts)
        self._waiters[one] = Waiter(stalled, deadline, refusal, holders, tasks)
        return None

    def _waits_for(self, holders: Iterable[str], stalled: frozenset[str]) -> bool:
        """Return true if any of ``holders`` is in ``stalled``, or waits for one of them, even indirectly."""
        seen: set[str] = set()
        pending = set(holders)
        while pending and stalled.isdisjoint(pending):
            seen |= pending
            waited_for = (waiter.holders for waiter in self._waiters.values() if waiter.stalled & pending)
            pending = set().union(*waited_for) - seen
        return bool(pending)

    def leave(self, one: T) -> None:
        """Remove the request ``one``, if it is queued."""
        self._waiters.pop(one, None)

    def waiting_for(self, tasks: Collection[TaskKey]) -> list[T]:
        """Return the requests that wait for any of ``tasks``, in order of arrival."""
        return [one for one, waiter in self._waiters.items() if not waiter.tasks.isdisjoint(tasks)]

    def tasks(self) -> set[TaskKey]:
        """Return all tasks that some request waits for."""
        return {*waiter.tasks for waiter in self._waiters.values()}

    def ended(self, now: float) -> list[tuple[T, Refusal]]:
        """Return the requests that have timed out or lost their client, each with its last refusal."""
        return [
            (one, waiter.refusal)
            for one, waiter in self._waiters.items()
            if waiter.deadline.until <= now or not waiter.deadline.alive()
        ]


def _stalled_by(command: TakeClaim) -> frozenset[str]:
    """Return the holders that cannot release their claims while ``command`` waits."""
    # `within` holds the processes of the `synapse-git run` commands that the request is sent from.
    stalled = {command.agent, *command.within}
    # `process` is set if the claim is for a `synapse-git run`. `is_session` is true for a subagent too.
    if command.process and agent_names.is_session(command.agent):
        # If a subagent's `synapse-git run` waits, its parent session is stalled too. The session waits for the
        # subagent, and the run has no time limit.
        stalled.add(agent_names.session_of(command.agent))
    return frozenset(stalled)


class DueLeases:
    """A priority queue of leases by expiry time.

    A lease has one entry for each epoch (the number that rises with every grant). Extending a lease does not update its
    entry. When the old expiry time comes, `pop_expired` sees the extension and queues the lease again.
    """

    def __init__(self, state: State) -> None:
        self._heap = [(claim.lease_expires_at, claim.epoch, key) for key, claim in state.claims.items()]
        heapq.heapify(self._heap)

    def next_at(self) -> float | None:
        """Return the earliest time at which a lease may expire, or None if the queue is empty."""
        return self._heap[0][0] if self._heap else None

    def add_leases(self, events: Iterable[Event]) -> None:
        """Queue the leases that these events begin or shorten."""
        for event in events:
            if isinstance(event, ClaimGranted | TaskHandedOff):
                heapq.heappush(self._heap, (event.claim.lease_expires_at, event.claim.epoch, event.claim.key))
            elif isinstance(event, ClaimRevoked):
                heapq.heappush(self._heap, (event.lease_expires_at, event.epoch, event.key))

    def pop_expired(self, state: State, now: float, most: int) -> list[TaskKey]:
        """Remove and return up to ``most`` tasks whose lease has expired at ``now``."""
        due: list[TaskKey] = []
        while self._heap and self._heap[0][0] <= now and len(due) < most:
            _, epoch, key = heapq.heappop(self._heap)
            claim = state.claims.get(key)
            if claim is None or claim.epoch != epoch:
                # The entry is stale: its claim has ended, or was granted anew.
                continue
            if claim.live(now):
                heapq.heappush(self._heap, (claim.lease_expires_at, epoch, key))
            else:
                due.append(key)
        return due

"""The writer's two queues: claims that wait for others to end, and leases in the order of their expiry.

A waiting claim holds nothing, and ends with its connection. Nothing here is durable: after a restart, clients ask
again.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Collection, Hashable, Iterable
from typing import Generic, TypeVar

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

# Refusals that time may heal.
_PASSING = ("LEASE_LIVE", "SCOPE_CONFLICT")


class Deadline(msgspec.Struct, frozen=True):
    """When a waiting claim gives up: at ``until`` on the lease clock, or once its client is not ``alive``."""

    until: float
    alive: Callable[[], bool]


class Waiter(msgspec.Struct, frozen=True):
    """A refused claim that waits. ``owners``: whom it waits for; ``tasks``: what has to end.

    ``stalled``: the holders that release nothing meanwhile. A holder is an agent's name, or the process of a run.
    """

    stalled: frozenset[str]
    deadline: Deadline
    refusal: Refusal
    owners: frozenset[str]
    tasks: frozenset[TaskKey]


T = TypeVar("T", bound=Hashable)


class WaitQueue(Generic[T]):
    """The queue of waiting claims, in order of arrival. Each is identified by a ``T``."""

    def __init__(self) -> None:
        self._waiters: dict[T, Waiter] = {}

    def __len__(self) -> int:
        return len(self._waiters)

    def __contains__(self, one: T) -> bool:
        return one in self._waiters

    def next_at(self) -> float | None:
        """When the first wait times out."""
        return min((waiter.deadline.until for waiter in self._waiters.values()), default=None)

    def admit(self, one: T, command: TakeClaim, deadline: Deadline, refusal: Refusal, now: float) -> Refusal | None:
        """Queue a refused claim, or keep it queued. Returns a refusal if waiting is useless or would deadlock."""
        if refusal.reason not in _PASSING or deadline.until <= now or not deadline.alive():
            return refusal
        stalled = _stalled_by(command)
        # What was taken away ends by itself, and so does a `with`, whatever its holder waits for.
        owners = frozenset(
            conflict.claim.process or conflict.claim.owner
            for conflict in refusal.conflicts
            if not conflict.claim.revoked and conflict.claim.kind is not ClaimKind.COMMAND
        )
        if self._waits_for(owners, stalled):
            owner = refusal.conflicts[0].claim.owner
            return Refusal("WAIT_CYCLE", *refusals.wait_cycle(command.agent, owner), refusal.conflicts)
        if len(self._waiters) >= MAX_WAITERS and one not in self._waiters:
            return Refusal("QUOTA_EXCEEDED", f"{MAX_WAITERS} claims wait already", "Try again later")
        tasks = frozenset(conflict.claim.key for conflict in refusal.conflicts)
        self._waiters[one] = Waiter(stalled, deadline, refusal, owners, tasks)
        return None

    def _waits_for(self, owners: Iterable[str], stalled: frozenset[str]) -> bool:
        """Does anyone of ``owners`` wait, directly or through others, for one of ``stalled``?"""
        seen: set[str] = set()
        pending = set(owners)
        while pending and stalled.isdisjoint(pending):
            seen |= pending
            waited_for = (waiter.owners for waiter in self._waiters.values() if waiter.stalled & pending)
            pending = set().union(*waited_for) - seen
        return bool(pending)

    def leave(self, one: T) -> None:
        """End a wait, if there is one."""
        self._waiters.pop(one, None)

    def waiting_for(self, tasks: Collection[TaskKey]) -> list[T]:
        """The requests that wait for any of ``tasks``, in order of arrival."""
        return [one for one, waiter in self._waiters.items() if not waiter.tasks.isdisjoint(tasks)]

    def tasks(self) -> set[TaskKey]:
        """All tasks that somebody waits for."""
        return {task for waiter in self._waiters.values() for task in waiter.tasks}

    def ended(self, now: float) -> list[tuple[T, Refusal]]:
        """List the waits that have timed out or lost their client, each with its last refusal."""
        return [
            (one, waiter.refusal)
            for one, waiter in self._waiters.items()
            if waiter.deadline.until <= now or not waiter.deadline.alive()
        ]


def _stalled_by(command: TakeClaim) -> frozenset[str]:
    stalled = {command.agent, *command.within}
    if command.process and agent_names.is_session(command.agent):
        # A session waits for its subagent, whose run has no time limit.
        stalled.add(agent_names.session_of(command.agent))
    return frozenset(stalled)


class DueLeases:
    """A queue of leases by expiry, with one entry for each epoch. An extension is found when its entry comes up."""

    def __init__(self, state: State) -> None:
        self._heap = [(claim.lease_expires_at, claim.epoch, key) for key, claim in state.claims.items()]
        heapq.heapify(self._heap)

    def next_at(self) -> float | None:
        """When the first lease may expire."""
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
                continue
            if claim.live(now):
                heapq.heappush(self._heap, (claim.lease_expires_at, epoch, key))
            else:
                due.append(key)
        return due

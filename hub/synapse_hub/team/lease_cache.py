"""A cache of the claims that owners have reported. It is in memory: the event loop writes it, any thread may read it.

For a minute, a cached lease lets its holder's changes in without a request. Nothing is granted from it. After a
restart no lease counts while a request of the previous process may still reach the owner. Spec: INV-MH-2
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any

import msgspec

from synapse_git.base.constants import (
    CLOCK_DRIFT_SHARE,
    IN_FLIGHT_SECONDS,
    LEASE_CACHE_SECONDS,
    MAX_CACHED_CLAIMS,
    MINIMUM_TTL_SECONDS,
)
from synapse_git.base.repo_paths import ROOT, upwards
from synapse_hub.core.claim import Claim, TaskKey, TreeKey, comparable, tree_key
from synapse_hub.team.membership import Membership


class ClockReading(msgspec.Struct, frozen=True):
    """A time by both of this machine's clocks: ``lease``, which nobody sets, and ``wall``, which never stops."""

    lease: float
    wall: float

    def after(self, seconds: float) -> ClockReading:
        """The moment so many seconds later."""
        return ClockReading(self.lease + seconds, self.wall + seconds)

    def since(self, other: ClockReading) -> float:
        """Return the seconds since ``other``, by the clock that shows fewer."""
        return min(self.lease - other.lease, self.wall - other.wall)


class OwnerClock(msgspec.Struct, frozen=True):
    """The clock of an owner: it showed ``now`` when it answered a request that left at ``sent``."""

    sent: ClockReading
    now: float

    def moment(self, at: float) -> ClockReading:
        """Convert the owner's time ``at`` to the earliest local time that it can mean, allowing for drift."""
        passed = at - self.now
        return self.sent.after(passed - abs(passed) * CLOCK_DRIFT_SHARE)

    def translated(self, claim: Claim) -> Claim:
        """Convert the times of ``claim`` to this hub's lease clock."""
        granted, ends = (self.moment(at).lease for at in (claim.granted_at, claim.lease_expires_at))
        return msgspec.structs.replace(claim, granted_at=granted, lease_expires_at=ends)


def claim_of(document: dict[str, Any]) -> Claim:
    """Parse the claim in an owner's answer. Its times stay by the owner's clock. Raises: ValueError."""
    try:
        ttl_s = max(document["lease_expires_at"] - document["granted_at"], MINIMUM_TTL_SECONDS)
        return msgspec.convert({**document, "principal": "", "ttl_s": ttl_s}, Claim)
    except (KeyError, TypeError, msgspec.ValidationError) as error:
        raise ValueError(f"the answer holds no claim: {error}") from error


class CachedClaim(msgspec.Struct, frozen=True, gc=False):
    """The cache's entry for a task. ``claim``: None if it is free. ``host``: the hub whose agent holds it.

    ``seq``, ``at``: the owner's event number and the time, if the entry comes from an answer and not from the feed.
    """

    key: TaskKey
    claim: Claim | None = None
    host: str = ""
    seq: int = 0
    at: ClockReading | None = None


class ClaimIndex:
    """Cached claims by task and by path; ``own``: those of agents of the hub called ``me``."""

    def __init__(self, me: str) -> None:
        self._me = me
        self.by_task: dict[TaskKey, CachedClaim] = {}
        self.own: dict[TaskKey, Claim] = {}
        self._by_path: dict[tuple[TreeKey, str], dict[TaskKey, None]] = {}
        # For each directory, how many paths beneath it are claimed.
        self._beneath = Counter[tuple[TreeKey, str]]()

    def put(self, cached: CachedClaim) -> None:
        """Add or replace a task's entry, unless the cache is full."""
        key, claim = cached.key, cached.claim
        known = self.by_task.get(key)
        if known is None and len(self.by_task) >= MAX_CACHED_CLAIMS:
            return
        before, after = _places(known.claim if known else None), _places(claim)
        for place in set(before).difference(after):
            tasks = self._by_path[place]
            del tasks[key]
            self._count(place, -1)
            if not tasks:
                del self._by_path[place]
        for place in set(after).difference(before):
            self._by_path.setdefault(place, {})[key] = None
            self._count(place, 1)
        self.by_task[key] = cached
        if claim is not None and cached.host == self._me:
            self.own[key] = claim
        else:
            self.own.pop(key, None)

    def _count(self, place: tuple[TreeKey, str], step: int) -> None:
        tree, path = place
        for directory in upwards(path):
            if directory != path:
                self._beneath[tree, directory] += step
                if not self._beneath[tree, directory]:
                    del self._beneath[tree, directory]

    def has_beneath(self, namespace: str, worktree: str, path: str) -> bool:
        """Is anything claimed inside the directory ``path``?"""
        places = ((tree_key(namespace, label), comparable(label, [path])[0]) for label in (worktree, ""))
        return any(place in self._beneath for place in places)

    def drop(self, key: TaskKey) -> None:
        """Forget a task."""
        if key in self.by_task:
            self.put(CachedClaim(key))
            del self.by_task[key]

    def covering(self, namespace: str, worktree: str, path: str) -> Iterator[CachedClaim]:
        """Claims on ``path`` or a directory above it, in that worktree and in the tree that all worktrees share."""
        for label in dict.fromkeys((worktree, "")):
            tree, here = tree_key(namespace, label), path if label else comparable("", [path])[0]
            while True:
                yield from filter(None, map(self.by_task.get, list(self._by_path.get((tree, here), ()))))
                if here == ROOT:
                    break
                here = here.rpartition("/")[0] or ROOT


def _places(claim: Claim | None) -> list[tuple[TreeKey, str]]:
    return [(claim.tree, path) for path in claim.scope()] if claim else []


class _Unanswered(msgspec.Struct, frozen=True):
    """A command that may reach the owner ``until`` then. ``waiter``: its agent, if it is a claim that waits."""

    until: ClockReading
    waiter: str


class OwnerClaims:
    """The cached claims of one owner. ``me``: this hub's name in its team; ``started``: when this process did."""

    def __init__(self, me: str, started: ClockReading) -> None:
        self._me = me
        self._trusted_from = started.after(IN_FLIGHT_SECONDS)
        self._index = ClaimIndex(me)
        # Up to which event of the owner the feed has told everything, and when that was so.
        self._seq = 0
        self._told_at: ClockReading | None = None
        # Tasks that are free by an answer of which the feed has not told yet.
        self._freed: set[TaskKey] = set()
        # Commands without an answer, by task and idempotency key.
        self._open: dict[TaskKey, dict[str, _Unanswered]] = {}
        self._was_dismissed = False
        self.hub_id = ""

    def __len__(self) -> int:
        return len(self._index.by_task)

    # ---- commands that are sent to the owner ----

    def begin(self, task: TaskKey, key: str, now: ClockReading, patience_s: float, waiter: str = "") -> bool:
        """Record that a command is in flight, for up to ``patience_s``. Its task covers nothing until `finish`.

        ``waiter``: the agent of a claim that waits. That cannot change another holder's lease, which still counts.
        False where the same command was sent before and may still arrive.
        """
        keys = self._open.setdefault(task, {})
        first = key not in keys
        keys[key] = _Unanswered(now.after(patience_s + IN_FLIGHT_SECONDS), waiter)
        return first

    def finish(self, task: TaskKey, key: str) -> None:
        """Record that a command is no longer in flight: it was answered, never sent, or can no longer arrive."""
        keys = self._open.get(task, {})
        keys.pop(key, None)
        if not keys:
            self._open.pop(task, None)

    def answer(self, task: TaskKey, claim: Claim | None, seq: int, clock: OwnerClock) -> None:
        """Cache the claim that the owner has confirmed for an agent here at its event ``seq``; None if it has none.

        A later batch of the feed takes precedence.
        """
        known = self._index.by_task.get(task)
        if seq <= self._seq or (known is not None and known.seq > seq):
            return
        self._index.put(CachedClaim(task, claim and clock.translated(claim), self._me, seq, clock.sent))
        if claim is None:
            self._freed.add(task)

    def waiting(self) -> int:
        """How many commands have no answer yet."""
        return sum(map(len, self._open.values()))

    # ---- the feed ----

    def replace(self, index: ClaimIndex, seq: int, hub_id: str) -> list[Claim]:
        """Replace the cache by a snapshot at event ``seq``. Returns what agents here held, and hold no more."""
        before = self._index
        if self.hub_id in ("", hub_id):
            for cached in before.by_task.values():
                if cached.seq > seq:
                    index.put(cached)
        self._index, self.hub_id = index, hub_id
        return [claim for key, claim in before.own.items() if key not in index.own and not claim.revoked]

    def update(self, changes: Iterable[CachedClaim], seq: int, at: ClockReading) -> list[Claim]:
        """Apply a batch of the feed, which is complete up to the event ``seq`` and the time ``at``.

        Returns the revoked claims of agents here. The owner waits for this hub to confirm those.
        """
        for cached in changes:
            known = self._index.by_task.get(cached.key)
            if known is None or known.seq <= seq:
                self._index.put(cached) if cached.claim else self._index.drop(cached.key)
        self._seq, self._told_at = seq, at
        for task in list(self._freed):
            known = self._index.by_task.get(task)
            if known is None or known.claim or known.seq <= seq:
                self._freed.discard(task)
                if known and not known.claim:
                    self._index.drop(task)
        for task, keys in list(self._open.items()):
            for key in [key for key, command in keys.items() if at.since(command.until) >= 0]:
                self.finish(task, key)
        return [claim for claim in self._index.own.values() if claim.revoked]

    def note_dismissal(self) -> None:
        """Record that this hub is no member. So it is known of every task that no agent here holds it."""
        self._was_dismissed = True

    def forget(self, namespace: str) -> None:
        """Drop the claims of a namespace that has another owner now."""
        for task in [task for task in self._index.by_task if task[0] == namespace]:
            self._index.drop(task)

    # ---- questions ----

    def own(self, now: float) -> Iterator[Claim]:
        """Yield the live claims of this hub's agents. ``now`` is by the lease clock."""
        return (claim for claim in list(self._index.own.values()) if claim.live(now) and not claim.revoked)

    def own_claim(self, task: TaskKey, now: float) -> Claim | None:
        """The claim on a task, if an agent of this hub holds it."""
        claim = self._index.own.get(task)
        return claim if claim and claim.live(now) and not claim.revoked else None

    def knows(self, task: TaskKey) -> bool:
        """Has the owner said, since this process started, whether the task is held?"""
        return self._told_at is not None or self._was_dismissed or task in self._index.by_task

    def is_complete_until(self, wall: float) -> bool:
        """Has the feed brought every claim that was granted before this time of the wall clock?"""
        return self._told_at is not None and self._told_at.wall >= wall

    def all(self, now: float) -> Iterator[CachedClaim]:
        """Yield the live claims of all machines."""
        return (one for one in self._index.by_task.values() if one.claim and one.claim.live(now))

    def get(self, task: TaskKey, now: float) -> Claim | None:
        """The claim on a task, whoever holds it."""
        cached = self._index.by_task.get(task)
        return cached.claim if cached and cached.claim and cached.claim.live(now) else None

    def covering(self, namespace: str, worktree: str, path: str, now: float) -> list[Claim]:
        """The claims on ``path``, whoever holds them."""
        found = (cached.claim for cached in self._index.covering(namespace, worktree, path))
        return [claim for claim in found if claim and claim.live(now)]

    def of_others(self, namespace: str, worktree: str, path: str, now: float) -> list[Claim]:
        """The claims of other machines on ``path``."""
        return [claim for claim in self.covering(namespace, worktree, path, now) if claim.key not in self._index.own]

    def others_may_hold(self, namespace: str, worktree: str, path: str, now: float) -> bool:
        """Does another machine hold ``path``, or anybody something inside it?"""
        is_held = bool(self.of_others(namespace, worktree, path, now))
        return is_held or self._index.has_beneath(namespace, worktree, path)

    def others_near(self, namespace: str, worktree: str, paths: Iterable[str], now: float) -> list[Claim]:
        """List claims of other machines: all that overlap ``paths``, and perhaps more."""
        found = {}
        for path in paths:
            if self._index.has_beneath(namespace, worktree, path):  # the index only counts those
                return [cached.claim for cached in self.all(now) if cached.claim and cached.host != self._me]
            for claim in self.of_others(namespace, worktree, path, now):
                found[claim.key] = claim
        return [*found.values()]

    def covers(self, agent: str, namespace: str, worktree: str, path: str, now: ClockReading) -> bool:
        """May ``agent`` change ``path`` without another question to the owner?"""
        found = self._index.covering(namespace, worktree, path)
        return any(one.claim and one.claim.owner == agent and self.is_trusted(one.key, now) for one in found)

    def is_trusted(self, task: TaskKey, now: ClockReading) -> bool:
        """Can the cached lease of this hub's agent on ``task`` be trusted without asking the owner?"""
        cached, claim = self._index.by_task.get(task), self._index.own.get(task)
        if cached is None or claim is None or claim.revoked:
            return False
        unanswered = list(self._open.get(task, {}).values())
        if any(command.waiter in ("", claim.owner) for command in unanswered):
            return False
        told_at = self._told_at if cached.seq <= self._seq else cached.at
        if told_at is None or told_at.since(self._trusted_from) < 0:
            return False
        lasts = min(LEASE_CACHE_SECONDS, claim.lease_expires_at - told_at.lease)
        return max(now.lease - told_at.lease, now.wall - told_at.wall) < lasts


class LeaseCache:
    """The cached claims of all owners. ``started``: when this process started."""

    def __init__(self, team: Membership, started: ClockReading) -> None:
        self._team = team
        self._started = started
        self._owners: dict[str, OwnerClaims] = {}

    def of(self, owner: str) -> OwnerClaims:
        """The cache for one owner, made at first use."""
        if owner not in self._owners:
            asked_before = owner in (self._team.peers_at_start or ())
            started = self._started if asked_before else ClockReading(0.0, 0.0)
            return self._owners.setdefault(owner, OwnerClaims(self._team.id, started))
        return self._owners[owner]

    def drop(self, owner: str) -> None:
        """Drop the cache of a hub that is no longer a peer, or was replaced by another of that name."""
        self._owners.pop(owner, None)

    def own(self, now: float) -> Iterator[tuple[str, Claim]]:
        """Yield the claims of this hub's agents, each with the owner that granted it."""
        return ((owner, claim) for owner, claims in list(self._owners.items()) for claim in claims.own(now))

    def all(self, now: float) -> Iterator[CachedClaim]:
        """Yield the live claims of all machines."""
        return (cached for claims in self._owners.values() for cached in claims.all(now))

    def get(self, task: TaskKey, now: float) -> Claim | None:
        """The claim on ``task``, whoever holds it."""
        return next((claim for claims in self._owners.values() if (claim := claims.get(task, now))), None)

"""A randomised simulation of a team, which checks that members never trust a lease for too long.

A member caches its leases from the team's owner, so that it can decide without asking. If it trusted a lease after the
owner had granted the path to another agent, two agents could write the same file.

`World` simulates one owner and two members ("edges") in one process. Messages get lost, repeated and reordered, and
clocks drift and jump. The owner runs the real core and the real feed, and the members run the real lease cache. Every
choice comes from a seeded random generator, and only the world knows the true time. After each step, `World.check`
verifies that no trusted lease covers a path that another agent really holds.
"""

import random
from collections.abc import Callable
from copy import deepcopy
from functools import partial
from typing import Any, Protocol

import msgspec

from synapse_git.base.constants import (
    CLOCK_DRIFT_SHARE,
    DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS,
    DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS,
    OWNER_DEADLINE_SECONDS,
)
from synapse_git.base.repo_paths import from_wire, overlap
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.commands import (
    Command,
    HandOff,
    Keyed,
    RecordEvent,
    ReleaseClaim,
    TakeClaim,
    TaskCommand,
)
from synapse_hub.core.decide import decide
from synapse_hub.core.events import Event, NamespaceGoverned
from synapse_hub.core.refusals import Decided, Outcome
from synapse_hub.core.state import State, apply_all
from synapse_hub.hub_config import HubFile
from synapse_hub.peers.feed import Feed
from synapse_hub.peers.feed_client import Batch, FeedCopy, FeedReader
from synapse_hub.peers.feed_lines import AnyLine, decode_line
from synapse_hub.peers.lease_cache import ClockReading, OwnerClaims, OwnerClock, claim_of
from synapse_hub.peers.membership import Names
from synapse_hub.peers.outline_board import OutlineBoard
from synapse_hub.peers.signatures import SeenNonces

NAMESPACE = "acme/api"
TASKS = ("t1", "t2")
PATHS = ("src", "src/a", "docs")
_START = 1_000_000.0


class Violation(Exception):
    """A rule was broken; the text says which."""


class Play(Protocol):
    """A simulation whose random choices are determined by a seed."""

    def __init__(self, seed: int) -> None: ...

    def run(self, steps: int) -> None:
        """Raises: Violation."""


def violates(kind: type[Play], seeds: range, steps: int) -> int | None:
    """Return the first seed whose simulation breaks a rule within ``steps`` steps, or None."""
    for seed in seeds:
        try:
            kind(seed).run(steps)
        except Violation:
            return seed
    return None


class Machine:
    """A machine's lease clock and wall clock. Both drift, and the wall clock can jump.

    ``drift`` is the fraction by which both run fast or slow, throughout the simulation.
    """

    def __init__(self, name: str, chance: random.Random, drift: float = 0.0) -> None:
        self.name = name
        self.rate = 1.0 + (drift if chance.random() < 0.5 else -drift)
        self._wall_ahead = chance.uniform(-0.4, 0.4)
        self._behind = 0.0
        self._last = 0.0

    def lease(self, true: float) -> float:
        """Return the lease clock's reading at the true time ``true``. This clock never goes back."""
        self._last = max(self._last, self._drifted(true) - self._behind)
        return self._last

    def wall(self, true: float) -> float:
        return self._drifted(true) + self._wall_ahead

    def _drifted(self, true: float) -> float:
        return _START + self.rate * (true - _START)

    def jump(self, seconds: float) -> None:
        """Set the wall clock's offset to ``seconds``, as if somebody had adjusted the clock."""
        self._wall_ahead = seconds

    def freeze(self, seconds: float) -> None:
        """Delay the lease clock by ``seconds``, as in a restored machine image. The wall clock stays right."""
        self._behind += seconds

    def moment(self, true: float) -> ClockReading:
        return ClockReading(self.lease(true), self.wall(true))


class Owner(Machine):
    """The team's owner: a real core, a journal that survives crashes, and the feed that members read."""

    def __init__(self, name: str, chance: random.Random) -> None:
        super().__init__(name, chance)
        self.state = State()
        self._journal: list[Event] = []
        self.true = 0.0
        # The attributes that `Feed` needs from a hub and from its membership.
        self.hub_id = "h"
        self.id = name
        self.names = Names(name, ("b", "c"))
        self.urls = ()
        self.new_url = ""
        self.settings = HubFile()
        self.rollback = self
        self.feed = Feed(self, self, OutlineBoard(self))  # type: ignore[arg-type]  # as much of both as it needs

    def known_until(self) -> float:
        return self.lease(self.true)

    def shared_with(self, _: str) -> list[str]:
        return [NAMESPACE]

    def members_of(self, _namespaces: object) -> set[str]:
        return set()

    def moved_for(self, _peer: str) -> list[str]:
        return []

    def owned(self) -> list[str]:
        return [NAMESPACE]

    def edits(self, _namespace: str) -> str:
        return ""

    def stamp(self) -> str:
        return ""

    def do(self, command: Command, true: float) -> Outcome:
        outcome = decide(self.state, command, self.lease(true))
        self._journal += outcome.events
        self.state = apply_all(self.state, outcome.events)
        self.feed.publish(outcome.events, self.state)
        return outcome

    def crash(self) -> None:
        """Rebuild the state from the journal, and drop all connections to the feed."""
        self.state = apply_all(State(), self._journal)
        self.feed = Feed(self, self, OutlineBoard(self))  # type: ignore[arg-type]  # as above


class Request:
    """A request on its way to the owner.

    Attributes:
        created: The time in its signature.
        act: Runs the request at the owner, and returns the answer.
        take: Handles that answer at the member.
    """

    def __init__(
        self, edge: Edge, created: int, nonce: str, act: Callable[[float], Any], take: Callable[[Any, float], None]
    ) -> None:
        self.edge = edge
        self.created = created
        self.nonce = nonce
        self.act = act
        self.take = take


class Turn:
    """A forwarded request in progress: the deadline for its answer, and how many copies were sent."""

    def __init__(self, until: float) -> None:
        self.until = until
        self.copies = 1


class Stream:
    """A member's connection to the owner's feed.

    Attributes:
        opened: True once the member has started to use the connection, which it does only once.
        told: The batches that the owner has sent and the member has not read yet.
    """

    def __init__(self, feed: Feed, state: State, cursor: str) -> None:
        self.feed = feed
        self.listener = feed.listen(state, cursor)
        self.opened = False
        self.told: list[list[AnyLine]] = []


class Edge(Machine):
    """A member of the team.

    Either its wall clock jumps, or its lease clock freezes at times. With both clocks wrong, it could not measure time
    at all.

    Attributes:
        lives: How often its process has started. An answer to an earlier process is dropped.
        turns: The requests in progress, by task.
    """

    def __init__(self, name: str, chance: random.Random, drift: float) -> None:
        super().__init__(name, chance, drift)
        self.lives = 0
        self.turns: dict[str, Turn] = {}
        self.freezes = chance.random() < 0.5

    def start(self, true: float) -> None:
        """Start or restart the member's process, with nothing in memory."""
        self.lives += 1
        self.turns.clear()
        self.claims = OwnerClaims(self.name, self.moment(true))
        self.stream: Stream | None = None
        self.reader: FeedReader | None = None
        self.copy = FeedCopy()


class World:
    """The simulation. All random choices come from ``chance``.

    The subclasses in `BROKEN` (test_simulation.py) each break one rule, to show that the simulation notices.
    """

    # The largest drift between two clocks that the product allows for. The simulation always uses this worst case.
    drift = CLOCK_DRIFT_SHARE

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(seed)
        self.true = _START
        self.owner = Owner("a", self.chance)
        self.edges = (Edge("b", self.chance, self.drift), Edge("c", self.chance, self.drift))
        self.network: list[tuple[float, str, Any]] = []
        self.seen = SeenNonces()
        self.owner_started = self.owner.wall(self.true)
        self.applied: dict[str, int] = {}
        self._count = 0
        govern = NamespaceGoverned(
            at=0.0, namespace=NAMESPACE, owner="a", mine=True, remotes=(), exclusion="repository"
        )
        self.owner.do(RecordEvent(govern), self.true)
        for edge in self.edges:
            edge.start(self.true)
        self.true += 20.0  # what was sent before the start cannot arrive any more
        for edge in self.edges:
            self.connect(edge)

    # ---- rules that a broken variant replaces ----

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        return edge.claims.is_trusted(task, edge.moment(self.true))

    def begin(self, edge: Edge, task: str, key: str) -> bool:
        return edge.claims.begin((NAMESPACE, task), key, edge.moment(self.true), OWNER_DEADLINE_SECONDS)

    def old_news(self, outcome: Decided) -> bool:
        """Return true if the owner has only repeated an earlier answer, which may be out of date."""
        return bool(outcome.answer.get("replayed"))

    def heard(self, edge: Edge, lines: list[AnyLine]) -> Batch | None:
        """Let the member process one batch of the feed."""
        assert edge.reader is not None
        return [edge.reader.take(line) for line in lines][-1]

    def admits(self, request: Request) -> bool:
        """Return true if the owner accepts the time and the nonce of the request's signature. Spec: INV-CK-2"""
        wall = self.owner.wall(self.true)
        late = request.created < wall - DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS
        early = request.created > wall + DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS
        if late or early or request.created < self.owner_started or self.seen.forgotten(request.created):
            return False
        if self.seen.known(request.edge.name, request.nonce, request.created):
            return False
        return self.seen.remember(request.edge.name, request.nonce, request.created, wall)

    def decided(self, command: TaskCommand, key: str) -> Outcome:
        """Run a member's command at the owner, with the idempotency key ``key``."""
        keyed = Keyed(sender=command.agent, verb=type(command).__name__, key=key, digest="d", command=command)
        return self.owner.do(keyed, self.true)

    def taken_away(self, command: ReleaseClaim) -> None:
        """Run a forced release by an agent on the owner's machine."""
        self.owner.do(command, self.true)

    def settles(self, turn: Turn) -> bool:
        """Return true if a refusal is final, because no other copy of the request can still take effect."""
        return turn.copies == 1

    def counted_from(self, edge: Edge, sent: ClockReading) -> ClockReading:
        """Return the moment from which the member counts a lease: when it sent the request."""
        del edge
        return sent

    # ---- steps ----

    def run(self, steps: int) -> None:
        """Raises: Violation."""
        often = [self.ask] * 3 + [self.deliver] * 4 + [self.home] * 2
        kinds = (*often, self.tell, self.hear, self.reconnect, self.wait, self.mishap)
        for _ in range(steps):
            self.owner.true = self.true
            self.chance.choice(kinds)()
            self.check()

    def wait(self) -> None:
        self.true += self.chance.choice((0.01, 0.3, 2.0, 7.0, 16.0, 33.0, 61.0))

    def ask(self) -> None:
        """Step: an agent of a member claims a path, hands a task over, or releases it."""
        edge = self.chance.choice(self.edges)
        task = self.chance.choice(TASKS)
        if task in edge.turns and edge.turns[task].until > edge.lease(self.true):
            return
        agent = f"{edge.name}/{self.chance.choice('xy')}"
        kind = self.chance.choice(("claim", "claim", "release", "handoff"))
        command: TaskCommand
        if kind == "claim":
            command = self.take(agent, f"{edge.name}/uid:1", task)
        elif kind == "release":
            command = ReleaseClaim(agent=agent, namespace=NAMESPACE, task_id=task)
        else:
            to = f"{edge.name}/{self.chance.choice('xy')}"
            command = HandOff(agent=agent, namespace=NAMESPACE, task_id=task, to=to)
        self._count += 1
        self.forward(edge, task, command, f"k{self._count}")

    def forward(self, edge: Edge, task: str, command: TaskCommand, key: str) -> None:
        """Send a command to the owner, sometimes twice."""
        first = self.begin(edge, task, key)
        turn = edge.turns[task] = Turn(edge.lease(self.true) + OWNER_DEADLINE_SECONDS)
        turn.copies += not first
        self.carry(edge, task, command, key, turn)
        if self.chance.random() < 0.2:
            turn.copies += 1
            self.carry(edge, task, command, key, turn)

    def take(self, agent: str, principal: str, task: str) -> TakeClaim:
        paths = (self.chance.choice(PATHS),)
        ttl_s = self.chance.choice((30.0, 60.0, 3600.0))
        return TakeClaim(
            agent=agent, principal=principal, namespace=NAMESPACE, task_id=task, worktree="", paths=paths, ttl_s=ttl_s
        )

    def carry(self, edge: Edge, task: str, command: TaskCommand, key: str, turn: Turn) -> None:
        """Send one copy of a command. Its answer counts only if the member is still waiting for it."""
        lives, sent = edge.lives, edge.moment(self.true)

        def act(_: float) -> Any:
            outcome = self.decided(command, key)
            if isinstance(outcome, Decided) and outcome.events:
                self.applied[key] = self.applied.get(key, 0) + 1
            return outcome, self.owner.state.seq, self.owner.lease(self.true)

        def take(word: Any, arrived: float) -> None:
            if edge.lives != lives or edge.turns.get(task) is not turn or turn.until <= edge.lease(self.true):
                return
            edge.turns.pop(task)
            if isinstance(word[0], Decided) or self.settles(turn):
                self.conclude(edge, task, command, key, word, self.counted_from(edge, sent))

        self.send(edge, act, take)

    def conclude(self, edge: Edge, task: str, command: TaskCommand, key: str, word: Any, sent: ClockReading) -> None:
        """Store the owner's answer in the member's lease cache, as `Forwarder.forward` does."""
        outcome, seq, now = word
        held = None
        if isinstance(outcome, Decided) and not isinstance(command, ReleaseClaim) and not self.old_news(outcome):
            held = self.told(edge, claim_of(outcome.answer))
        if isinstance(outcome, Decided) or outcome.reason == "NOT_HELD":
            edge.claims.answer((NAMESPACE, task), held, seq, OwnerClock(sent, now))
        edge.claims.finish((NAMESPACE, task), key)

    def told(self, edge: Edge, claim: Claim) -> Claim:
        """Return the claim as the member sees it, without the member's prefix in the holder's name."""
        return msgspec.structs.replace(claim, holder=claim.holder.removeprefix(edge.name + "/"))

    def reconnect(self) -> None:
        edge = self.chance.choice(self.edges)
        if edge.stream is None or self.chance.random() < 0.3:
            self.connect(edge)

    def connect(self, edge: Edge) -> None:
        """Send a member's request to open the feed."""
        lives, sent = edge.lives, edge.moment(self.true)
        # Use a copy: here, unlike in a real hub, the previous connection may still deliver lines.
        copy = deepcopy(edge.copy)
        cursor = copy.cursor

        def act(_: float) -> Any:
            stream = Stream(self.owner.feed, self.owner.state, cursor)
            self.tell_on(edge, stream)
            return stream

        def take(stream: Any, _: float) -> None:
            if edge.lives == lives and not stream.opened:
                stream.opened = True
                edge.stream, edge.copy = stream, copy
                edge.reader = FeedReader(edge.claims, edge.name, self.counted_from(edge, sent), copy)

        self.send(edge, act, take)

    def tell(self) -> None:
        """Step: the owner sends the next batch of its feed to a member."""
        edge = self.chance.choice(self.edges)
        if edge.stream is not None:
            self.tell_on(edge, edge.stream)

    def tell_on(self, edge: Edge, stream: Stream) -> None:
        if stream.feed is self.owner.feed:
            stream.told.append(list(map(decode_line, stream.feed.batch(edge.name, stream.listener))))

    def hear(self) -> None:
        """Step: a member reads its next batch, however late, and releases the claims that were taken by force."""
        edge = self.chance.choice(self.edges)
        if edge.stream is None or not edge.stream.told:
            return
        batch = self.heard(edge, edge.stream.told.pop(0))
        for claim in batch.taken if batch else ():
            release = ReleaseClaim(
                agent=f"{edge.name}/{claim.holder}", namespace=NAMESPACE, task_id=claim.task_id, epoch=claim.epoch
            )
            self.send(edge, partial(self.acknowledged, release), lambda *_: None)

    def acknowledged(self, release: ReleaseClaim, _: float) -> Outcome:
        return self.decided(release, f"revoked-{release.epoch}")

    def home(self) -> None:
        """Step: an agent on the owner's machine claims a path, releases a task, or releases it by force."""
        task = self.chance.choice(TASKS)
        kind = self.chance.choice(("claim", "claim", "release", "force"))
        command: TaskCommand
        if kind == "claim":
            command = self.take("home", "uid:1", task)
        else:
            force = kind == "force"
            command = ReleaseClaim(agent="home", namespace=NAMESPACE, task_id=task, force=force, reason_text="r")
            if force:
                self.taken_away(command)
                return
        self.owner.do(command, self.true)

    def send(self, edge: Edge, act: Callable[[float], Any], take: Callable[[Any, float], None]) -> None:
        self._count += 1
        request = Request(edge, int(edge.wall(self.true)), f"n{self._count}", act, take)
        self.network.append((self.true, "request", request))

    def deliver(self) -> None:
        """Step: deliver a random message. It may instead be lost, or be delivered again later."""
        if not self.network:
            return
        at = self.chance.randrange(len(self.network))
        sent, kind, what = self.network[at]
        fate = self.chance.random()
        if fate > 0.15:
            self.network.pop(at)
        if fate < 0.1 or fate > 0.9:
            return
        if kind == "request":
            if self.admits(what):
                self.network.append((self.true, "answer", (what, what.act(self.true))))
        else:
            what[0].take(what[1], sent)

    def mishap(self) -> None:
        """Step: restart a hub, disturb a clock, or let time pass."""
        edge = self.chance.choice(self.edges)
        match self.chance.randrange(12):
            case 0 | 1:
                edge.start(self.true)
            case 2:
                self.restart_owner()
            case 3:
                self.owner.jump(self.chance.choice((0.0, -5.0, 5.0, 3600.0, -3600.0)))
            case 4:
                if edge.freezes:
                    edge.freeze(40.0)
                else:
                    edge.jump(self.chance.choice((0.0, 0.0, -5.0, 5.0, 3600.0, -3600.0)))
            case _:
                self.wait()

    def restart_owner(self) -> None:
        self.owner.crash()
        self.seen = SeenNonces()
        self.owner_started = self.owner.wall(self.true)

    # ---- what must hold ----

    def check(self) -> None:
        """Raise `Violation` if a command took effect twice, or a trusted lease overlaps another agent's claim."""
        for key, times in self.applied.items():
            if times > 1:
                raise Violation(f"{key} took effect {times} times")
        now = self.owner.lease(self.true)
        live = [claim for claim in self.owner.state.claims.values() if claim.live(now)]
        for edge in self.edges:
            for kept in list(edge.claims._index.own.values()):
                if not self.valid(edge, kept.key):
                    continue
                for claim in live:
                    if claim.holder == f"{edge.name}/{kept.holder}":
                        continue
                    mine = [from_wire(path) for path in kept.paths]
                    if any(overlap(a, from_wire(b)) for a in mine for b in claim.paths):
                        raise Violation(f"{edge.name}'s lease on {kept.task_id} covers what {claim.holder} holds")

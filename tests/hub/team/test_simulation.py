"""Simulates random histories of a team in one process, to check that two agents never work on one path.

No history may violate an invariant of the real protocol (see `World`). Each subclass in `BROKEN` removes one safeguard,
and some history must expose that. This shows that the simulation can find such bugs.

With ``SYNAPSE_FAULTS=long``, each of the two simulations plays 250,000 histories. That takes about 17 minutes of
processor time each, and prints nothing meanwhile.
"""

from typing import Any

import msgspec
import pytest

from synapse_git.base import constants
from synapse_git.base.constants import CLOCK_DRIFT_SHARE, LEASE_CACHE_SECONDS
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.commands import ReleaseClaim, TaskCommand
from synapse_hub.core.refusals import Decided, Outcome
from synapse_hub.peers.feed_client import Batch
from synapse_hub.peers.feed_lines import AnyLine
from synapse_hub.peers.lease_cache import ClockReading
from tests.faults.scale import long_only, times
from tests.hub.team.world import NAMESPACE, Edge, Request, Turn, World, violates

STEPS = 60
# The simulation runs about 600 histories per second.
SEEDS = times(1_000, 500_000)
# The most histories that are tried to expose one broken variant.
MOST = 100_000


# These seeds once found bugs: an answer that came before the first snapshot, and a lease that was shorter than the
# cache's lifetime while a clock stood still.
@pytest.mark.parametrize("seed", [1969, 2305, 8888, 13816])
def test_histories_that_once_found_a_bug_now_pass(seed: int) -> None:
    World(seed).run(2 * STEPS)


class Retrying(World):
    """A correct variant in which agents repeat old requests with the same idempotency key, however late."""

    def __init__(self, seed: int) -> None:
        self._asked: list[tuple[Edge, str, TaskCommand, str]] = []
        super().__init__(seed)

    def forward(self, edge: Edge, task: str, command: TaskCommand, key: str) -> None:
        self._asked.append((edge, task, command, key))
        again = self.chance.choice(self._asked)
        if self.chance.random() < 0.5 and again[1] not in again[0].turns:
            edge, task, command, key = again
        super().forward(edge, task, command, key)


@pytest.mark.parametrize("kind", [World, Retrying], ids=lambda kind: kind.__name__)
def test_no_history_lets_two_agents_work_on_one_path(kind: type[World]) -> None:
    """Messages are lost, delayed, duplicated and reordered. Clocks drift, jump and stop. Hubs crash at any point."""
    assert violates(kind, range(SEEDS // 2), STEPS) is None


class CountsFromTheAnswer(World):
    """Starts a cached lease when the answer arrives, and not when the request was sent."""

    def counted_from(self, edge: Edge, sent: ClockReading) -> ClockReading:
        return edge.moment(self.true)


class CountsWhileInFlight(World):
    """Keeps trusting a cached lease while a request about its task is on the way to the owner."""

    def begin(self, edge: Edge, task: str, key: str) -> bool:
        return True


class BelievesTheFeedAtOnce(World):
    """Trusts the feed even though an unanswered request may still reach the owner."""

    def heard(self, edge: Edge, lines: list[AnyLine]) -> Batch | None:
        edge.claims._open.clear()
        return super().heard(edge, lines)


class ForgetsOlderCommands(World):
    """Treats all earlier requests about a task as finished when the latest one is answered."""

    def conclude(self, edge: Edge, task: str, command: TaskCommand, key: str, word: Any, sent: ClockReading) -> None:
        super().conclude(edge, task, command, key, word, sent)
        edge.claims._open.pop((NAMESPACE, task), None)


class SettlesByTheFirstCopy(World):
    """Treats a refusal as final even though a second copy of the request was sent."""

    def settles(self, turn: Turn) -> bool:
        return True


class TrustsFromTheStart(World):
    """Trusts the cache right after a start, although a request of the previous process may still arrive."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        edge.claims._trusted_from = ClockReading(0.0, 0.0)
        return super().valid(edge, task)


class TakesAwayAtOnce(World):
    """Frees a member's revoked claim at once, without waiting for the member."""

    def taken_away(self, command: ReleaseClaim) -> None:
        super().taken_away(command)
        claim = self.owner.state.claims.get((NAMESPACE, command.task_id))
        if claim is not None and claim.revoked:
            self.owner.do(ReleaseClaim(agent=claim.holder, namespace=NAMESPACE, task_id=command.task_id), self.true)


class KeepsWhatWasTakenAway(World):
    """Confirms a revocation to the owner, but keeps using the cached lease until it expires."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        index = edge.claims._index
        index.own[task] = msgspec.structs.replace(index.own[task], revoked=False)
        return super().valid(edge, task)


class BelievesLateAnswers(World):
    """Caches an answer even though the feed has already reported later events."""

    def conclude(self, edge: Edge, task: str, command: TaskCommand, key: str, word: Any, sent: ClockReading) -> None:
        before, edge.claims._seq = edge.claims._seq, 0
        super().conclude(edge, task, command, key, word, sent)
        edge.claims._seq = before


class TrustsOneClock(World):
    """Ignores the wall clock when it checks whether a cached lease has expired."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        return edge.claims.is_trusted(task, ClockReading(edge.lease(self.true), 0.0))


class KeepsLeasesForever(World):
    """Trusts a cached lease for the claim's whole lifetime, and not only for the cache's limit."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        lasting = msgspec.structs.replace(edge.claims._index.own[task], revoked=False)
        return lasting.live(edge.lease(self.true)) and task not in edge.claims._open


class ReadsTheOwnersClock(World):
    """Compares the owner's expiry time with the member's clock without converting it."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        for edge in self.edges:
            edge.freeze(25.0)

    def told(self, edge: Edge, claim: Claim) -> Claim:
        ahead = self.owner.lease(self.true) - edge.lease(self.true)
        return msgspec.structs.replace(super().told(edge, claim), lease_expires_at=claim.lease_expires_at + ahead)


class BelievesReplays(Retrying):
    """Takes a replayed grant as proof that the claim is still held."""

    def old_news(self, outcome: Decided) -> bool:
        return False


class DriftsFurther(World):
    """Lets clocks drift ten times as much as the protocol allows for."""

    drift = 10 * CLOCK_DRIFT_SHARE


class TakesOldSignatures(World):
    """Accepts a signature however old it is."""

    def admits(self, request: Request) -> bool:
        return not self.seen.known(request.edge.name, request.nonce, request.created) and self.seen.remember(
            request.edge.name, request.nonce, request.created, self.owner.wall(self.true)
        )


class TakesAnySignatureTwice(World):
    """Accepts a nonce repeatedly, and forgets the idempotency keys when the owner restarts."""

    def admits(self, request: Request) -> bool:
        return True

    def restart_owner(self) -> None:
        super().restart_owner()
        answers = type(self.owner.state.answers)()
        self.owner.state = msgspec.structs.replace(self.owner.state, answers=answers)


class ForgetsKeys(World):
    """Executes a repeated request again, and does not replay the answer for its idempotency key."""

    def decided(self, command: TaskCommand, key: str) -> Outcome:
        return self.owner.do(command, self.true)


# Each broken variant, with a seed that exposes it. If the simulation has changed since, other seeds are tried.
BROKEN: dict[type[World], int] = {
    CountsFromTheAnswer: 251,
    CountsWhileInFlight: 251,
    BelievesTheFeedAtOnce: 251,
    ForgetsOlderCommands: 27015,
    SettlesByTheFirstCopy: 38971,
    TrustsFromTheStart: 52945,
    TakesAwayAtOnce: 25,
    KeepsWhatWasTakenAway: 15400,
    BelievesLateAnswers: 58724,
    TrustsOneClock: 1969,
    KeepsLeasesForever: 1590,
    ReadsTheOwnersClock: 164,
    BelievesReplays: 5904,
    DriftsFurther: 1152,
    TakesOldSignatures: 55187,
    TakesAnySignatureTwice: 61,
    ForgetsKeys: 36,
}


@long_only
@pytest.mark.parametrize("kind", BROKEN, ids=lambda kind: kind.__name__)
def test_the_simulation_detects_each_removed_safeguard(kind: type[World]) -> None:
    """A simulation that missed these bugs would prove nothing about the real protocol."""
    known = BROKEN[kind]
    assert violates(kind, range(known, known + 1), STEPS) is not None or violates(kind, range(MOST), STEPS) is not None


def test_the_time_limits_satisfy_the_protocols_assumptions() -> None:
    window = constants.DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS + 2 * constants.DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS
    assert window < constants.IN_FLIGHT_SECONDS
    assert LEASE_CACHE_SECONDS < constants.REVOCATION_SECONDS
    assert constants.FEED_IDLE_SECONDS < LEASE_CACHE_SECONDS / 2

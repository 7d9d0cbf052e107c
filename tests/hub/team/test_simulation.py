"""Random histories of a team in one process. Whole, none breaks a rule; with any single rule taken out, some does."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from synapse_git.base.constants import CLOCK_DRIFT_SHARE, LEASE_CACHE_SECONDS
from synapse_hub.core.claim import Claim, TaskKey
from synapse_hub.core.commands import ReleaseClaim, TaskCommand
from synapse_hub.core.refusals import Decided, Outcome
from synapse_hub.team.feed_client import Batch
from synapse_hub.team.feed_lines import AnyLine
from synapse_hub.team.lease_cache import ClockReading
from tests.faults.scale import long_only, times
from tests.hub.team.world import NAMESPACE, Edge, Request, Turn, World, violates

STEPS = 60
# A second has about six hundred.
SEEDS = times(1_000, 500_000)
# How many histories a broken variant may take to be found out.
MOST = 100_000


# Found something once: an answer that came before the first snapshot, a lease shorter than what is cached while a clock
# stood still.
@pytest.mark.parametrize("seed", [1969, 2305, 8888, 13816])
def test_a_history_that_broke_a_rule_once_does_so_no_more(seed: int) -> None:
    World(seed).run(2 * STEPS)


class Retrying(World):
    """Agents ask again under the same key, however late, whatever was done since."""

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
    """Messages lost, late, doubled and out of order; clocks that drift, jump and stand still; crashes anywhere."""
    assert violates(kind, range(SEEDS // 2), STEPS) is None


class CountsFromTheAnswer(World):
    """A lease is counted from when the answer came, not from before it was asked for."""

    def counted_from(self, edge: Edge, sent: ClockReading) -> ClockReading:
        return edge.moment(self.true)


class CountsWhileInFlight(World):
    """A command on its way to the owner changes nothing until it is answered."""

    def begin(self, edge: Edge, task: str, key: str) -> bool:
        return True


class BelievesTheFeedAtOnce(World):
    """What the feed tells counts, whatever may still reach the owner."""

    def heard(self, edge: Edge, lines: list[AnyLine]) -> Batch | None:
        edge.claims._open.clear()
        return super().heard(edge, lines)


class ForgetsOlderCommands(World):
    """The answer to the last command about a task settles those before it."""

    def conclude(self, edge: Edge, task: str, command: TaskCommand, key: str, word: Any, sent: ClockReading) -> None:
        super().conclude(edge, task, command, key, word, sent)
        edge.claims._open.pop((NAMESPACE, task), None)


class SettlesByTheFirstCopy(World):
    """A refusal is the last word, though a second copy was sent."""

    def settles(self, turn: Turn) -> bool:
        return True


class TrustsFromTheStart(World):
    """What the process before has asked for is not waited for."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        edge.claims._trusted_from = ClockReading(0.0, 0.0)
        return super().valid(edge, task)


class TakesAwayAtOnce(World):
    """What is taken away from a member's agent is free at once."""

    def taken_away(self, command: ReleaseClaim) -> None:
        super().taken_away(command)
        claim = self.owner.state.claims.get((NAMESPACE, command.task_id))
        if claim is not None and claim.revoked:
            self.owner.do(ReleaseClaim(agent=claim.owner, namespace=NAMESPACE, task_id=command.task_id), self.true)


class KeepsWhatWasTakenAway(World):
    """The owner is told that this hub knows, and the lease is kept until it ends."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        index = edge.claims._index
        index.own[task] = msgspec.structs.replace(index.own[task], revoked=False)
        return super().valid(edge, task)


class BelievesLateAnswers(World):
    """An answer counts, though the feed has told of later events."""

    def conclude(self, edge: Edge, task: str, command: TaskCommand, key: str, word: Any, sent: ClockReading) -> None:
        before, edge.claims._seq = edge.claims._seq, 0
        super().conclude(edge, task, command, key, word, sent)
        edge.claims._seq = before


class TrustsOneClock(World):
    """The wall clock ends nothing."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        return edge.claims.is_trusted(task, ClockReading(edge.lease(self.true), 0.0))


class KeepsLeasesForever(World):
    """What the owner said counts as long as the lease that it tells of."""

    def valid(self, edge: Edge, task: TaskKey) -> bool:
        lasting = msgspec.structs.replace(edge.claims._index.own[task], revoked=False)
        return lasting.live(edge.lease(self.true)) and task not in edge.claims._open


class ReadsTheOwnersClock(World):
    """The expiry that the owner told is taken for one by the member's own clock."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        for edge in self.edges:
            edge.freeze(25.0)

    def told(self, edge: Edge, claim: Claim) -> Claim:
        ahead = self.owner.lease(self.true) - edge.lease(self.true)
        return msgspec.structs.replace(super().told(edge, claim), lease_expires_at=claim.lease_expires_at + ahead)


class BelievesReplays(Retrying):
    """What was granted once is taken to be held when the answer is given again."""

    def old_news(self, outcome: Decided) -> bool:
        return False


class DriftsFurther(World):
    """Clocks run apart by much more than is allowed for."""

    drift = 10 * CLOCK_DRIFT_SHARE


class TakesOldSignatures(World):
    """A signature counts however old it is."""

    def admits(self, request: Request) -> bool:
        return not self.seen.known(request.edge.name, request.nonce, request.created) and self.seen.remember(
            request.edge.name, request.nonce, request.created, self.owner.wall(self.true)
        )


class TakesAnySignatureTwice(World):
    """A nonce counts as often as it comes, and keys are not remembered over a restart."""

    def admits(self, request: Request) -> bool:
        return True

    def restart_owner(self) -> None:
        super().restart_owner()
        answers = type(self.owner.state.answers)()
        self.owner.state = msgspec.structs.replace(self.owner.state, answers=answers)


class ForgetsKeys(World):
    """The answer to a key is not given again."""

    def decided(self, command: TaskCommand, key: str) -> Outcome:
        return self.owner.do(command, self.true)


# With a seed that finds it out; where the histories were changed since, others are tried.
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
def test_a_team_with_one_rule_taken_out_is_found_out(kind: type[World]) -> None:
    """Some history breaks a rule; else these histories would prove nothing."""
    known = BROKEN[kind]
    assert violates(kind, range(known, known + 1), STEPS) is not None or violates(kind, range(MOST), STEPS) is not None


def test_the_bounds_leave_room_for_each_other() -> None:
    """What the rules assume of the numbers."""
    from synapse_git.base import constants

    window = constants.DEFAULT_MESSAGE_AUTH_WINDOW_SECONDS + 2 * constants.DEFAULT_MESSAGE_AUTH_FUTURE_SKEW_SECONDS
    assert window < constants.IN_FLIGHT_SECONDS
    assert LEASE_CACHE_SECONDS < constants.REVOCATION_SECONDS
    assert constants.FEED_IDLE_SECONDS < LEASE_CACHE_SECONDS / 2

"""What a member knows of claims that another hub grants, and for how long that counts. Clocks are arguments."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec
import pytest

from synapse_git.base.constants import (
    CLOCK_DRIFT_SHARE,
    IN_FLIGHT_SECONDS,
    LEASE_CACHE_SECONDS,
    MAX_CLAIMS_PER_PEER,
    REVOCATION_SECONDS,
)
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import RecordEvent, ReleaseClaim, TakeClaim
from synapse_hub.core.decide import decide
from synapse_hub.core.events import NamespaceGoverned, OwnershipContested, OwnershipSettled
from synapse_hub.core.refusals import Decided, Refusal
from synapse_hub.core.state import State, apply_all
from synapse_hub.journal.rows_and_snapshots import capture, restore
from synapse_hub.team import lease_cache
from synapse_hub.team.lease_cache import CachedClaim, ClaimIndex, ClockReading, OwnerClaims, OwnerClock, claim_of
from tests.hub.services import FakeClock, running, take

NOW = 1_000_000.0
KEY = ("acme/api", "t1")
PATIENCE_S = 5.0
# What the owner's clock shows meanwhile.
THERE = 5_000.0


def document(left: float = 3600.0, paths: tuple[str, ...] = ("src",)) -> dict[str, Any]:
    """A claim as an owner whose clock stands at `THERE` answers with it."""
    return {
        "task_id": "t1", "namespace": "acme/api", "owner": "ben", "worktree": "", "paths": list(paths),
        "status": "claimed", "note": "", "epoch": 3, "version": 0, "granted_at": THERE,
        "lease_expires_at": THERE + left, "checkpoint": None,
    }  # fmt: skip


class Member:
    """Hub b, started long ago, and what the owner says to it."""

    def __init__(self) -> None:
        self.claims = OwnerClaims("b", ClockReading(0.0, 0.0))

    def answered(self, seq: int = 7, sent: float = NOW, **more: Any) -> None:
        """An agent holds the task, by the answer to a request that left at ``sent``."""
        self.claims.answer(KEY, claim_of(document(**more)), seq, OwnerClock(ClockReading(sent, sent), THERE))

    def told(self, seq: int, at: float, *claims: Claim, host: str = "b") -> list[Claim]:
        """The feed brings a snapshot."""
        index = ClaimIndex("b")
        for claim in claims:
            index.put(CachedClaim(claim.key, claim, host))
        self.claims.replace(index, seq, "h")
        return self.claims.update([], seq, ClockReading(at, at))

    def covers(self, lease: float = NOW, wall: float = 0.0, path: str = "src/a.py") -> bool:
        return self.claims.covers("ben", KEY[0], "wt:1", path, ClockReading(lease, wall or lease))


@pytest.fixture
def member() -> Member:
    made = Member()
    made.answered()
    return made


def claim(**more: Any) -> Claim:
    """The same claim with its times by this hub's clock."""
    return OwnerClock(ClockReading(NOW, NOW), THERE).translated(claim_of(document(**more)))


def test_inv_mh_2_what_the_owner_said_counts_for_a_minute_from_before_it_was_asked(member: Member) -> None:
    """By whichever of the two clocks leaves less."""
    last = NOW + LEASE_CACHE_SECONDS
    assert member.covers() and member.covers(last - 0.001)
    assert not member.covers(last, NOW) and not member.covers(NOW, last)


def test_inv_mh_2_a_lease_that_ends_sooner_counts_no_longer() -> None:
    """The owner's clock may stand anywhere, and its answer may take any time."""
    member = Member()
    member.answered(left=30.0)
    ends = NOW + 30 * (1 - CLOCK_DRIFT_SHARE)
    assert member.covers(ends - 0.001) and not member.covers(ends, NOW) and not member.covers(NOW, ends)


def test_inv_mh_2_after_a_start_nothing_counts_while_an_older_request_may_arrive() -> None:
    """What the owner says once it cannot arrive any more counts."""
    member = Member()
    member.claims = OwnerClaims("b", ClockReading(NOW, NOW))
    member.answered(sent=NOW + IN_FLIGHT_SECONDS - 1)
    assert not member.covers(NOW + IN_FLIGHT_SECONDS)
    member.told(7, NOW + IN_FLIGHT_SECONDS, claim())
    assert member.covers(NOW + IN_FLIGHT_SECONDS)


@pytest.mark.parametrize(
    ("path", "covered"), [("src", True), ("SRC/A.py", True), ("src/deep/b", True), ("srcs", False), ("docs", False)]
)
def test_a_claim_covers_what_lies_at_its_paths_and_beneath(member: Member, path: str, covered: bool) -> None:
    """As a shared tree compares paths; for its holder only."""
    assert member.covers(path=path) is covered
    assert bool(member.claims.covering(KEY[0], "wt:1", path, NOW)) is covered
    assert not member.claims.covers("cy", KEY[0], "wt:1", path, ClockReading(NOW, NOW))
    assert not member.claims.covering("other", "wt:1", path, NOW)


def test_a_command_in_flight_covers_nothing_until_it_has_its_answer(member: Member) -> None:
    """It may be a release that the owner has carried out. Of two the second is still open."""
    now = ClockReading(NOW, NOW)
    assert member.claims.begin(KEY, "first", now, PATIENCE_S) and member.claims.begin(KEY, "second", now, PATIENCE_S)
    assert not member.claims.begin(KEY, "first", now, PATIENCE_S)
    member.claims.finish(KEY, "first")
    assert not member.covers()
    member.claims.finish(KEY, "second")
    assert member.covers()


def test_what_never_had_an_answer_is_waited_for_as_long_as_it_can_arrive(member: Member) -> None:
    """It may reach the owner after the feed has told of the claim."""
    member.claims.begin(KEY, "k", ClockReading(NOW, NOW), PATIENCE_S)
    over = NOW + PATIENCE_S + IN_FLIGHT_SECONDS
    member.told(8, over - 0.001, claim())
    assert not member.covers(over)
    member.told(8, over, claim())
    assert member.covers(over)


def test_the_later_event_of_the_owner_counts_whoever_tells_it(member: Member) -> None:
    """An answer and the feed may overtake each other."""
    member.told(6, NOW)
    assert member.covers(), "the snapshot is older than the answer"
    member.claims.answer(KEY, None, 9, OwnerClock(ClockReading(NOW, NOW), THERE))
    member.told(8, NOW, claim())
    assert not member.covers(), "it was given back since"
    member.told(9, NOW)
    member.answered(seq=9)
    assert not member.covers(), "the feed has told of that event"
    member.answered(seq=10)
    assert member.covers()


def test_what_is_not_held_any_more_is_returned_for_its_holder_to_hear(member: Member) -> None:
    """And what was taken away, for the owner to hear that it was heard of."""
    member.told(7, NOW, claim())
    taken = msgspec.structs.replace(claim(), revoked=True)
    assert member.told(8, NOW, taken) == [taken] and not member.covers()
    member.told(9, NOW, claim())
    assert [one.key for one in member.claims.replace(ClaimIndex("b"), 10, "h")] == [KEY]


def test_what_others_hold_is_known_and_covers_nothing(member: Member) -> None:
    """INV-MH-2: it is shown, and no more."""
    member.told(7, NOW, claim(), host="c")
    assert not member.covers() and list(member.claims.own(NOW)) == []
    assert [cached.host for cached in member.claims.all(NOW)] == ["c"]


def test_there_is_room_for_so_many_claims(monkeypatch: pytest.MonkeyPatch) -> None:
    """An owner that tells without end takes no more memory; what was known already is kept up."""
    monkeypatch.setattr(lease_cache, "MAX_CACHED_CLAIMS", 2)
    member = Member()
    changes = [CachedClaim((KEY[0], task), msgspec.structs.replace(claim(), task_id=task)) for task in "abca"]
    member.claims.update(changes, 7, ClockReading(NOW, NOW))
    assert len(member.claims) == 2


def test_what_is_no_claim_is_not_taken_for_one() -> None:
    told = document()
    del told["epoch"]
    with pytest.raises(ValueError, match="no claim"):
        claim_of(told)


# ---- what the journal keeps ----


class Core:
    """A state and the commands that made it."""

    def __init__(self) -> None:
        self.state = State()

    def do(self, command: Any, now: float = NOW) -> Decided | Refusal:
        outcome = decide(self.state, command, now)
        self.state = apply_all(self.state, outcome.events)
        return outcome


def govern(*, mine: bool) -> RecordEvent:
    return RecordEvent(
        NamespaceGoverned(at=0.0, namespace=KEY[0], owner="a", mine=mine, remotes=("u",), exclusion="repository")
    )


def says(by: str, *, owns: bool) -> RecordEvent:
    """The hub ``by`` says whether it owns the namespace."""
    return RecordEvent((OwnershipContested if owns else OwnershipSettled)(at=0.0, namespace=KEY[0], by=by))


def test_inv_mh_1_a_hub_grants_nothing_where_another_one_owns() -> None:
    """Whatever reaches its core."""
    core = Core()
    core.do(govern(mine=False))
    outcome = core.do(take("t2", namespace=KEY[0], worktree=""))
    assert isinstance(outcome, Refusal) and outcome.reason == "UNGOVERNED"


def test_inv_cr_4_a_contested_namespace_grants_nothing_until_whoever_contests_it_says_otherwise() -> None:
    """Over restarts; the word of the owner itself, or of anyone else, heals nothing."""
    core, wanted = Core(), take("t2", namespace=KEY[0], worktree="")
    core.do(govern(mine=True))
    assert isinstance(core.do(wanted), Decided)
    core.do(says("b", owns=True))
    for by, owns in (("b", True), ("a", True), ("c", False)):
        core.do(says(by, owns=owns))
        core.state = restore(capture(core.state, b"h" * 32))
        outcome = core.do(wanted)
        assert isinstance(outcome, Refusal) and outcome.reason == "CONTESTED"
    core.do(says("b", owns=False))
    assert isinstance(core.do(wanted), Decided)


# ---- at the owner ----


def peers(task_id: str, paths: tuple[str, ...] = ("src",), number: int = 1) -> TakeClaim:
    return take(task_id, "b/ben", paths, namespace=KEY[0], worktree="", principal=f"b/uid:{number}")


def test_what_is_taken_from_a_member_is_free_once_its_hub_knows_or_cannot_count_on_it(tmp_path: Path) -> None:
    """In one step for the holder, who is fenced out at once; others wait."""
    clock = FakeClock(NOW)
    with running(tmp_path, clock) as rig:
        for task_id, by in (("one", "given back"), ("two", "run out")):
            rig.answer(peers(task_id, (by,)))
            force = ReleaseClaim(agent="ana", namespace=KEY[0], task_id=task_id, force=True, reason_text="urgent")
            assert rig.answer(force)["status"] == "revoked"
            wanted = take(f"{task_id}b", "ana", (by,), namespace=KEY[0], worktree="")
            assert rig.reason(wanted) == "SCOPE_CONFLICT"
            assert rig.reason(peers(task_id, (by,))) == "NOT_HELD"
            if by == "given back":
                rig.answer(ReleaseClaim(agent="b/ben", namespace=KEY[0], task_id=task_id))
            else:
                clock.at += REVOCATION_SECONDS
            rig.answer(wanted)


def test_a_local_claim_is_taken_away_in_one_step(tmp_path: Path) -> None:
    """Nobody counts on it anywhere else."""
    with running(tmp_path, FakeClock(NOW)) as rig:
        rig.answer(take("one", "ben"))
        force = ReleaseClaim(agent="ana", namespace="", task_id="one", force=True, reason_text="urgent")
        assert rig.answer(force)["status"] == "released"
        rig.answer(take("two", "ana"))


def test_principals_of_a_peer_have_a_bound_together() -> None:
    """However many users a peer says it has."""
    core = Core()
    for number in range(MAX_CLAIMS_PER_PEER):
        assert isinstance(core.do(peers(f"t{number}", (f"d{number}",), number)), Decided)
    outcome = core.do(peers("more", ("more",), MAX_CLAIMS_PER_PEER))
    assert isinstance(outcome, Refusal) and outcome.reason == "QUOTA_EXCEEDED" and "agents of b" in outcome.detail
    assert isinstance(core.do(take("mine", "ana", ("mine",), namespace=KEY[0], worktree="")), Decided)
    other = msgspec.structs.replace(peers("more", ("more",)), agent="c/ben", principal="c/uid:1")
    assert isinstance(core.do(other), Decided)

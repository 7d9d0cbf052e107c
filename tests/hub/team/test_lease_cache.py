"""A member's cache of the claims that the owner has granted, and how long an entry can be relied on.

The tests pass all clock readings as arguments.
"""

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
from synapse_hub.peers import lease_cache
from synapse_hub.peers.lease_cache import CachedClaim, ClaimIndex, ClockReading, OwnerClaims, OwnerClock, claim_of
from tests.hub.services import FakeClock, running, take

NOW = 1_000_000.0
KEY = ("acme/api", "t1")
PATIENCE_S = 5.0
# What the owner's clock shows when the member's clock shows `NOW`.
THERE = 5_000.0


def document(left: float = 3600.0, paths: tuple[str, ...] = ("src",)) -> dict[str, Any]:
    """Return a claim as in the owner's answer. It expires ``left`` seconds after `THERE`."""
    return {
        "task_id": "t1", "namespace": "acme/api", "owner": "ben", "worktree": "", "paths": list(paths),
        "status": "claimed", "note": "", "epoch": 3, "version": 0, "granted_at": THERE,
        "lease_expires_at": THERE + left, "checkpoint": None,
    }  # fmt: skip


class Member:
    """The cache of hub b, which started long ago, with methods that simulate the owner's answers and feed."""

    def __init__(self) -> None:
        self.claims = OwnerClaims("b", ClockReading(0.0, 0.0))

    def answered(self, seq: int = 7, sent: float = NOW, **more: Any) -> None:
        """Cache the owner's grant of the task, as the answer to a request that was sent at ``sent``."""
        self.claims.answer(KEY, claim_of(document(**more)), seq, OwnerClock(ClockReading(sent, sent), THERE))

    def told(self, seq: int, at: float, *claims: Claim, host: str = "b") -> list[Claim]:
        """Deliver a snapshot of ``claims`` by the feed."""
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
    """Return the claim of `document`, with its times converted to the member's clock."""
    return OwnerClock(ClockReading(NOW, NOW), THERE).cached(claim_of(document(**more)), "b").claim


def test_inv_mh_2_a_cached_lease_expires_a_minute_after_the_request_was_sent(member: Member) -> None:
    """It expires as soon as either the lease clock or the wall clock reaches that time."""
    last = NOW + LEASE_CACHE_SECONDS
    assert member.covers() and member.covers(last - 0.001)
    assert not member.covers(last, NOW) and not member.covers(NOW, last)


def test_inv_mh_2_a_cached_lease_expires_no_later_than_the_claim() -> None:
    """The owner's clock may show any time, and its answer may take arbitrarily long."""
    member = Member()
    member.answered(left=30.0)
    ends = NOW + 30 * (1 - CLOCK_DRIFT_SHARE)
    assert member.covers(ends - 0.001) and not member.covers(ends, NOW) and not member.covers(NOW, ends)


def test_a_long_claim_keeps_the_owners_end_but_allows_less_long() -> None:
    """The allowance for drift shortens only the time for which the lease allows its holder's changes."""
    member, left = Member(), 3 * 86_400.0
    member.answered(left=left)
    assert [held.lease_expires_at for held in member.claims.covering(KEY[0], "", "src", NOW + left - 1)] == [NOW + left]
    trusted_until = NOW + left * (1 - CLOCK_DRIFT_SHARE)
    member.claims.update([], 7, ClockReading(trusted_until - 10, trusted_until - 10))
    assert member.covers(trusted_until - 0.01) and not member.covers(trusted_until + 0.01)


def test_inv_mh_2_the_cache_is_not_trusted_right_after_a_start() -> None:
    """A request from before the start may still reach the owner. Only reports from after that period count."""
    member = Member()
    member.claims = OwnerClaims("b", ClockReading(NOW, NOW))
    member.answered(sent=NOW + IN_FLIGHT_SECONDS - 1)
    assert not member.covers(NOW + IN_FLIGHT_SECONDS)
    member.told(7, NOW + IN_FLIGHT_SECONDS, claim())
    assert member.covers(NOW + IN_FLIGHT_SECONDS)


@pytest.mark.parametrize(
    ("path", "covered"), [("src", True), ("SRC/A.py", True), ("src/deep/b", True), ("srcs", False), ("docs", False)]
)
def test_a_cached_claim_covers_its_paths_and_everything_below(member: Member, path: str, covered: bool) -> None:
    """Letter case is ignored. The claim covers paths only for its holder and in its namespace."""
    assert member.covers(path=path) is covered
    assert bool(member.claims.covering(KEY[0], "wt:1", path, NOW)) is covered
    assert not member.claims.covers("cy", KEY[0], "wt:1", path, ClockReading(NOW, NOW))
    assert not member.claims.covering("other", "wt:1", path, NOW)


def test_a_cached_lease_covers_nothing_while_a_request_is_in_flight(member: Member) -> None:
    """The request may be a release that the owner has carried out. With two requests, both must be answered."""
    now = ClockReading(NOW, NOW)
    assert member.claims.begin(KEY, "first", now, PATIENCE_S) and member.claims.begin(KEY, "second", now, PATIENCE_S)
    assert not member.claims.begin(KEY, "first", now, PATIENCE_S)
    member.claims.finish(KEY, "first")
    assert not member.covers()
    member.claims.finish(KEY, "second")
    assert member.covers()


def test_an_unanswered_request_suspends_the_lease_while_it_can_still_arrive(member: Member) -> None:
    """The request may reach the owner after the feed has reported the claim."""
    member.claims.begin(KEY, "k", ClockReading(NOW, NOW), PATIENCE_S)
    over = NOW + PATIENCE_S + IN_FLIGHT_SECONDS
    member.told(8, over - 0.001, claim())
    assert not member.covers(over)
    member.told(8, over, claim())
    assert member.covers(over)


def test_the_owners_later_event_wins_between_an_answer_and_the_feed(member: Member) -> None:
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


def test_the_cache_returns_revoked_and_vanished_claims(member: Member) -> None:
    """The member needs them to notify the holder, and to confirm a revocation to the owner."""
    member.told(7, NOW, claim())
    taken = msgspec.structs.replace(claim(), revoked=True)
    assert member.told(8, NOW, taken) == [taken] and not member.covers()
    member.told(9, NOW, claim())
    assert [one.key for one in member.claims.replace(ClaimIndex("b"), 10, "h")] == [KEY]


def test_other_machines_claims_are_listed_but_cover_nothing(member: Member) -> None:
    """INV-MH-2: such a claim is only displayed."""
    member.told(7, NOW, claim(), host="c")
    assert not member.covers() and list(member.claims.own(NOW)) == []
    assert [cached.host for cached in member.claims.all(NOW)] == ["c"]


def test_the_number_of_cached_claims_is_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    """An owner cannot exhaust the member's memory. Claims that are already cached are still updated."""
    monkeypatch.setattr(lease_cache, "MAX_CACHED_CLAIMS", 2)
    member = Member()
    changes = [CachedClaim((KEY[0], task), msgspec.structs.replace(claim(), task_id=task)) for task in "abca"]
    member.claims.update(changes, 7, ClockReading(NOW, NOW))
    assert len(member.claims) == 2


def test_a_claim_document_without_an_epoch_is_rejected() -> None:
    told = document()
    del told["epoch"]
    with pytest.raises(ValueError, match="no claim"):
        claim_of(told)


# ---- what the journal keeps ----


class Core:
    """A hub's state, to which `do` applies commands without a journal."""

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


def test_inv_mh_1_a_hub_grants_nothing_in_another_hubs_namespace() -> None:
    """The core itself refuses, even if a request gets that far."""
    core = Core()
    core.do(govern(mine=False))
    outcome = core.do(take("t2", namespace=KEY[0], worktree=""))
    assert isinstance(outcome, Refusal) and outcome.reason == "UNGOVERNED"


def test_inv_cr_4_a_contested_namespace_grants_nothing_until_the_rival_withdraws() -> None:
    """The contest survives restarts. Neither the owner itself nor a third hub can end it."""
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


def member_claim(task_id: str, paths: tuple[str, ...] = ("src",), number: int = 1) -> TakeClaim:
    """Return a claim request of b's agent ben, with the user id ``number``."""
    return take(task_id, "b/ben", paths, namespace=KEY[0], worktree="", principal=f"b/uid:{number}")


def test_a_members_revoked_claim_is_free_after_confirmation_or_a_timeout(tmp_path: Path) -> None:
    """The holder is refused at once. Others must wait until the member can no longer rely on its cached lease."""
    clock = FakeClock(NOW)
    with running(tmp_path, clock) as rig:
        for task_id, by in (("one", "given back"), ("two", "run out")):
            rig.answer(member_claim(task_id, (by,)))
            force = ReleaseClaim(agent="ana", namespace=KEY[0], task_id=task_id, force=True, reason_text="urgent")
            assert rig.answer(force)["status"] == "revoked"
            wanted = take(f"{task_id}b", "ana", (by,), namespace=KEY[0], worktree="")
            assert rig.reason(wanted) == "SCOPE_CONFLICT"
            assert rig.reason(member_claim(task_id, (by,))) == "NOT_HELD"
            if by == "given back":
                rig.answer(ReleaseClaim(agent="b/ben", namespace=KEY[0], task_id=task_id))
            else:
                clock.at += REVOCATION_SECONDS
            rig.answer(wanted)


def test_a_local_claim_is_free_at_once_after_a_forced_release(tmp_path: Path) -> None:
    """No other hub has cached it."""
    with running(tmp_path, FakeClock(NOW)) as rig:
        rig.answer(take("one", "ben"))
        force = ReleaseClaim(agent="ana", namespace="", task_id="one", force=True, reason_text="urgent")
        assert rig.answer(force)["status"] == "released"
        rig.answer(take("two", "ana"))


def test_all_users_of_a_peer_share_one_quota() -> None:
    """A peer cannot get more claims by reporting more users."""
    core = Core()
    for number in range(MAX_CLAIMS_PER_PEER):
        assert isinstance(core.do(member_claim(f"t{number}", (f"d{number}",), number)), Decided)
    outcome = core.do(member_claim("more", ("more",), MAX_CLAIMS_PER_PEER))
    assert isinstance(outcome, Refusal) and outcome.reason == "QUOTA_EXCEEDED" and "agents of b" in outcome.detail
    assert isinstance(core.do(take("mine", "ana", ("mine",), namespace=KEY[0], worktree="")), Decided)
    other = msgspec.structs.replace(member_claim("more", ("more",)), agent="c/ben", principal="c/uid:1")
    assert isinstance(core.do(other), Decided)

"""A lockable file passes to whoever builds on its holder's versions, and returns if he gives up."""

import pytest

from synapse_git.claimed_work.report import FileLine, WorkReport
from synapse_hub.core.claim_parts import MAX_EARLIER_HOLDERS
from synapse_hub.core.commands import DropEarlier, EndMerged, ReleaseClaim, ReportWork, TakeClaim
from tests.model_based.core import Core
from tests.model_based.takeovers import ANA, BEN, CYD, NAMESPACE, OWNS_TEAM, TTL_S, key_of, take, task_of

BOAT = "boat.png"


class Owner(Core):
    def report(self, person, *versions, epoch=None):
        report = WorkReport(lines=(FileLine(BOAT, versions),))
        return self.do(ReportWork(**task_of(person), epoch=epoch, report=report))

    def go_on(self, person, version, *builds_on, path=BOAT):
        return self.do(take(person, (path,), (FileLine(path, (version,), builds_on),)))

    def give_up(self, person, **options):
        return self.do(ReleaseClaim(**task_of(person), paths=(BOAT,), **options))

    def claim_of(self, person):
        return self.state.claims[key_of(person)]

    def holders(self, path=BOAT):
        claims = self.state.claims.values()
        return [
            claim.holder for claim in claims if claim.covered([path]) and claim.live(self.now) and not claim.revoked
        ]


@pytest.fixture
def owner():
    """Ana holds the boat and the dock, and has reported the boat's version a1."""
    owner = Owner()
    owner.do(OWNS_TEAM)
    owner.do(take(ANA, (BOAT, "dock.png")))
    owner.report(ANA, "a1")
    return owner


def test_inv_lk_2_one_decision_moves_only_that_file(owner):
    first_epoch = owner.claim_of(ANA).epoch
    assert owner.go_on(BEN, "b1", "a1").answer["taken_from"] == [ANA]
    assert (owner.holders(), owner.holders("dock.png")) == ([BEN], [ANA])
    assert first_epoch < owner.claim_of(ANA).epoch < owner.claim_of(BEN).epoch
    (told,) = owner.state.mail.box(ANA)
    assert f"{BEN} goes on from your version of {BOAT}" in told.sent.body


def test_inv_lk_2_a_change_must_build_on_every_reported_version(owner):
    owner.report(ANA, "a1", "a2")
    assert owner.go_on(BEN, "b1", "a1").reason == "SCOPE_CONFLICT"
    assert owner.holders() == [ANA]


def test_inv_lk_2_a_file_without_reported_versions_stays(owner):
    assert owner.go_on(BEN, "b1", "a1", path="dock.png").reason == "SCOPE_CONFLICT"


def test_inv_lk_2_a_typed_claim_never_moves(owner):
    owner.do(TakeClaim(agent=ANA, principal="uid:1", namespace=NAMESPACE, task_id="journey", paths=(BOAT,)))
    before = owner.state.claims
    assert owner.go_on(BEN, "b1", "a1").reason == "SCOPE_CONFLICT"
    assert owner.state.claims == before


def test_inv_lk_2_the_second_of_two_takers_and_a_late_report_are_refused(owner):
    epoch = owner.claim_of(ANA).epoch
    owner.go_on(BEN, "b1", "a1")
    assert owner.go_on(CYD, "c1", "a1").reason == "SCOPE_CONFLICT"
    assert owner.report(ANA, "a2", epoch=epoch).reason == "STALE_EPOCH"
    assert owner.holders() == [BEN]


def test_inv_lk_3_a_file_goes_back_along_its_holders_with_their_old_expiry(owner):
    owner.go_on(BEN, "b1", "a1")
    bens_expiry = owner.claim_of(BEN).lease_expires_at
    owner.now += 100
    owner.go_on(CYD, "c1", "a1", "b1")
    owner.give_up(CYD)
    assert (owner.holders(), owner.claim_of(BEN).lease_expires_at) == ([BEN], bens_expiry)
    owner.give_up(BEN)
    assert owner.holders() == owner.holders("dock.png") == [ANA]
    assert owner.claim_of(ANA).line_of(BOAT).versions == ("a1",)


@pytest.mark.parametrize("cause", ["merged", "forced", "expired", "dropped"])
def test_inv_lk_3_a_file_stays_free_if_her_version_needs_no_claim(owner, cause):
    epoch = owner.claim_of(ANA).epoch
    owner.now += TTL_S - 1
    owner.go_on(BEN, "b1", "a1")
    if cause == "merged":
        owner.do(EndMerged(**task_of(BEN), epoch=owner.claim_of(BEN).epoch, paths=(BOAT,)))
    elif cause == "expired":
        owner.now += 1
    elif cause == "dropped":
        owner.do(DropEarlier(**task_of(BEN), earlier_epoch=epoch, paths=(BOAT,)))
    owner.give_up(BEN, force=cause == "forced")
    assert not owner.holders()


def test_inv_lk_3_a_file_does_not_return_to_whoever_releases_it(owner):
    owner.go_on(BEN, "b1", "a1")
    bens_epoch = owner.claim_of(BEN).epoch
    owner.go_on(ANA, "a2", "a1", "b1")
    owner.do(DropEarlier(**task_of(ANA), earlier_epoch=bens_epoch, paths=(BOAT,)))
    owner.give_up(ANA)
    assert not owner.holders()


def test_inv_lk_3_a_claim_remembers_only_the_last_holders(owner):
    last = "a1"
    for number in range(MAX_EARLIER_HOLDERS + 3):
        owner.go_on((BEN, CYD)[number % 2], f"v{number}", last)
        last = f"v{number}"
    (holder,) = owner.holders()
    versions = [part.line_of(BOAT).versions for part in owner.claim_of(holder).earlier]
    assert versions == [(f"v{number}",) for number in range(2, MAX_EARLIER_HOLDERS + 2)]

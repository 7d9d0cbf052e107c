"""Mutual exclusion, fencing and liveness on a running hub, by invariant."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from synapse_git.base.constants import (
    DEFAULT_TTL_SECONDS,
    MAX_CLAIMS_PER_AGENT,
    MAXIMUM_TTL_SECONDS,
    MINIMUM_TTL_SECONDS,
)
from synapse_hub.core.commands import AdoptClaim, ExpireDue, HandOff, Heartbeat, RegisterWorktree
from synapse_hub.core.namespace_owners import Governed, Team
from synapse_hub.core.persistent_map import Map
from synapse_hub.core.verdict import Query, Verdict
from synapse_hub.service.fields import clamp_ttl
from tests.hub.services import FakeClock, give, running, take


def test_inv_me_1_a_live_task_is_refused_to_another_agent(tmp_path: Path) -> None:
    """The reason is LEASE_LIVE, and the holder's claim keeps its epoch."""
    with running(tmp_path) as rig:
        first = rig.answer(take("t1", "ana", ("a",)))
        assert rig.reason(take("t1", "ben", ("z",))) == "LEASE_LIVE"
        assert rig.hub.state.claims["", "t1"].epoch == first["epoch"]


@pytest.mark.parametrize(
    ("held", "asked"), [("src", "src"), ("src", "src/a.py"), ("src/a.py", "src"), ("", "x"), ("x", "")]
)
def test_inv_me_2_equal_ancestor_and_descendant_are_refused(tmp_path: Path, held: str, asked: str) -> None:
    """Two paths overlap if they are equal or one contains the other, whichever is claimed first."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", (held,) if held else ()))
        assert rig.reason(take("t2", "ben", (asked,) if asked else ())) == "SCOPE_CONFLICT"


@pytest.mark.parametrize(("held", "asked"), [("src/app", "src/app2"), ("src/app", "src/app-old/x"), ("a/b", "a/c")])
def test_inv_me_2_a_shared_string_prefix_is_no_overlap(tmp_path: Path, held: str, asked: str) -> None:
    """``src/app`` does not hold ``src/app2``."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", (held,)))
        rig.answer(take("t2", "ben", (asked,)))


def test_inv_me_2_a_refused_claim_of_two_paths_keeps_neither(tmp_path: Path) -> None:
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", ("src",)))
        assert rig.reason(take("t2", "ben", ("docs", "src/a"))) == "SCOPE_CONFLICT"
        rig.answer(take("t3", "cyd", ("docs",)))


def test_the_answer_to_a_claim_lists_the_paths_it_freed(tmp_path: Path) -> None:
    """Replacing or narrowing a task's paths frees some. Renewing or widening frees none."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", ("docs", "src/a")))
        assert "freed" not in rig.answer(take("t1", "ana", None))
        assert "freed" not in rig.answer(take("t1", "ana", ("lib",), add=True))
        assert rig.answer(take("t1", "ana", ("docs/x", "src")))["freed"] == ["docs", "lib"]
        assert "freed" not in rig.answer(take("t1", "ana", ()))
        assert rig.answer(take("t1", "ana", ("src",)))["freed"] == [""]
        rig.answer(take("t2", "ben", ("docs",)))


def test_inv_me_2_own_claims_never_block_their_owner(tmp_path: Path) -> None:
    """One agent may hold overlapping claims."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", ("src/a",)))
        rig.answer(take("t2", "ana", ("src",)))


def test_inv_me_2_shared_claims_ignore_case_and_composition_but_keep_their_spelling(tmp_path: Path) -> None:
    """Hosts may spell one file differently, and it must still have only one holder."""
    with running(tmp_path) as rig:
        claim = rig.answer(take("t1", "ana", ("Docs/Résumé.md", "docs/re\u0301sume\u0301.md"), worktree=""))
        assert "Docs/Résumé.md" in claim["paths"]
        assert rig.reason(take("t2", "ben", ("docs/résumé.MD",), worktree="")) == "SCOPE_CONFLICT"
        rig.answer(give("t1"))
        rig.answer(take("t2", "ben", ("docs/résumé.MD",), worktree=""))


def test_inv_me_3_different_trees_never_contend(tmp_path: Path) -> None:
    """Different worktrees, and the shared trees of different namespaces, have different files."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", (), worktree="wt:1"))
        rig.answer(take("t2", "ben", (), worktree="wt:2"))
        rig.answer(take("t3", "cyd", (), worktree="", namespace="one"))
        rig.answer(take("t3", "dee", (), worktree="", namespace="two"))


def test_inv_me_3_a_grant_lists_overlaps_between_a_checkout_and_the_shared_tree(tmp_path: Path) -> None:
    """This works in both directions, within one project.

    Other pairs of trees, expired claims and the agent's own claims are not listed.
    """
    with running(tmp_path) as rig:
        for tree, project in (("wt:1", "one"), ("wt:2", "one"), ("wt:3", "two")):
            rig.do(RegisterWorktree(worktree=tree, root=f"/{tree}", namespace=project))
            rig.answer(take(tree, "ana", ("src/a", "lib"), worktree=tree, namespace=project))
        told = rig.answer(take("s", "ben", ("src", "docs"), worktree="", namespace="one"))["besides"]
        assert [(one["task_id"], one["owner"], one["changed"]) for one in told] == [
            ("wt:1", "ana", ["src"]),
            ("wt:2", "ana", ["src"]),
        ]
        told = rig.answer(take("c", "cyd", ("Docs/x",), worktree="wt:1", namespace="one"))["besides"]
        assert [(one["task_id"], one["worktree"]) for one in told] == [("s", "")]
        for task, agent, tree in (("own", "ben", "wt:2"), ("sub", "ben/1", "wt:1"), ("far", "cyd", "wt:3")):
            project = "two" if tree == "wt:3" else "one"
            assert "besides" not in rig.answer(take(task, agent, ("docs",), worktree=tree, namespace=project))
        rig.clock.at += 3600
        assert "besides" not in rig.answer(take("late", "dee", ("docs",), worktree="wt:1", namespace="one"))


def test_inv_me_3_a_shared_claim_stops_only_a_request_that_heeds_it(tmp_path: Path) -> None:
    """It does not stop a request from the holder's own session, or from inside the holder's run."""
    with running(tmp_path) as rig:
        rig.answer(take("s", "ana", ("Src",), worktree="", process="7:start"))
        assert rig.reason(take("t1", "ben", ("src/a",), heeds_shared=True)) == "SCOPE_CONFLICT"
        assert rig.reason(take("t1", "ben", ("src/a",), heeds_shared=True, within=("8:start",))) == "SCOPE_CONFLICT"
        rig.answer(take("t1", "ben", ("src/a",), heeds_shared=True, within=("7:start",)))
        rig.answer(take("t2", "ana/1", ("src/b",), heeds_shared=True))
        rig.answer(take("t3", "cyd", ("src/c",)))
        rig.answer(take("t4", "dee", ("src/d",), heeds_shared=True, namespace="other"))


@pytest.mark.parametrize("in_team", [False, True])
def test_inv_me_3_a_later_shared_claim_blocks_a_commit_only_in_a_team(tmp_path: Path, in_team: bool) -> None:
    with running(tmp_path) as rig:
        rig.answer(take("t", "ben", ("src/a",), namespace="one"))
        rig.answer(take("s", "ana", ("src",), worktree="", namespace="one"))
        team = Team(Map({"one": Governed("a", mine=True)})) if in_team else Team()
        verdict = Verdict(replace(rig.hub.state, team=team), Query("ben", "one", "wt:1", "commit"), rig.hub.now())
        verdict.judge(["src/a"])
        assert verdict.refused is in_team


def test_inv_me_3_a_handoff_keeps_the_order_of_checkout_and_shared_claims(tmp_path: Path) -> None:
    """A handoff is refused if it would leave a later claim blocked by another agent's shared claim."""
    with running(tmp_path) as rig:
        rig.answer(take("early", "ana", ("src/a",), heeds_shared=True))
        rig.answer(take("s", "ana", ("src",), worktree=""))
        rig.answer(take("late", "ana", ("src/b",), heeds_shared=True))
        assert rig.reason(HandOff(agent="ana", task_id="late", to="ben")) == "SCOPE_CONFLICT"
        assert rig.reason(HandOff(agent="ana", task_id="s", to="ben")) == "SCOPE_CONFLICT"
        rig.answer(HandOff(agent="ana", task_id="early", to="ben"))
        verdict = Verdict(rig.hub.state, Query("ben", "", "wt:1", "commit"), rig.hub.now())
        verdict.judge(["src/a"])
        assert not verdict.refused


def test_inv_me_3_claims_keep_their_order_when_they_move_to_another_namespace(tmp_path: Path) -> None:
    with running(tmp_path) as rig:
        rig.answer(take("t", "ben", ("src/a",), namespace="one"))
        rig.answer(take("s", "ana", ("src",), worktree="", namespace="one"))
        rig.answer(AdoptClaim(task=("one", "s"), take=take("s", "ana", ("src",), worktree="", namespace="two")))
        rig.answer(AdoptClaim(task=("one", "t"), take=take("t", "ben", ("src/a",), namespace="two")))
        verdict = Verdict(rig.hub.state, Query("ben", "two", "wt:1", "commit"), rig.hub.now())
        verdict.judge(["src/a"])
        assert not verdict.refused


def test_inv_me_4_the_whole_tree_excludes_everything(tmp_path: Path) -> None:
    """A claim without paths covers the whole tree, and so conflicts with every other agent's claim there."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", ()))
        assert rig.reason(take("t2", "ben", ())) == "SCOPE_CONFLICT"
        assert rig.reason(take("t2", "ben", ("deep/down/here",))) == "SCOPE_CONFLICT"


def test_inv_me_5_the_cap_counts_by_principal_not_by_name(tmp_path: Path) -> None:
    """Rotating names does not multiply the budget; another principal has its own."""
    with running(tmp_path) as rig:
        for number in range(MAX_CLAIMS_PER_AGENT):
            rig.answer(take(f"t{number}", f"agent{number}", (f"d{number}",)))
        assert rig.reason(take("more", "fresh", ("x",))) == "QUOTA_EXCEEDED"
        rig.answer(take("more", "fresh", ("x",), principal="uid:2"))


def test_inv_me_5_expired_leases_do_not_count_towards_the_cap(tmp_path: Path) -> None:
    """This holds even before their expiry is recorded."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        for number in range(MAX_CLAIMS_PER_AGENT):
            rig.answer(take(f"t{number}", "ana", (f"d{number}",), ttl_s=30.0))
        clock.at += 30.0
        rig.answer(take("more", "ana", ("x",)))


def test_inv_ll_4_a_renewal_is_allowed_at_the_cap_and_adds_no_claim(tmp_path: Path) -> None:
    """The existing claim gets a new epoch and a later end."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        claims = [rig.answer(take(f"t{n}", "ana", (f"d{n}",))) for n in range(MAX_CLAIMS_PER_AGENT)]
        first = claims[-1]
        clock.at += 10
        again = rig.answer(take(first["task_id"], "ana", None))
        assert again["epoch"] > first["epoch"] and again["lease_expires_at"] == clock.at + 3600
        assert again["paths"] == first["paths"] and len(rig.hub.state.claims) == MAX_CLAIMS_PER_AGENT


def test_inv_ef_1_epochs_rise_over_claims_renewals_and_takeovers(tmp_path: Path) -> None:
    """Epochs rise strictly, across all agents and tasks."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        epochs = [rig.answer(take("t1"))["epoch"], rig.answer(take("t1"))["epoch"], rig.answer(take("t2"))["epoch"]]
        clock.at += 3600
        epochs.append(rig.answer(take("t1", "ben"))["epoch"])
        assert epochs == sorted(set(epochs))


def test_inv_ef_2_a_stale_epoch_releases_nothing(tmp_path: Path) -> None:
    with running(tmp_path) as rig:
        old = rig.answer(take("t1"))["epoch"]
        new = rig.answer(take("t1"))["epoch"]
        assert rig.reason(give("t1", epoch=old)) == "STALE_EPOCH"
        rig.answer(give("t1", epoch=new))


def test_only_the_owner_releases(tmp_path: Path) -> None:
    """Another agent gets NOT_OWNER. Releasing a task that nobody holds gives NOT_HELD."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana"))
        assert rig.reason(give("t1", "ben")) == "NOT_OWNER"
        rig.answer(give("t1", "ana"))
        assert rig.reason(give("t1", "ana")) == "NOT_HELD"


def test_inv_ll_1_a_lease_expires_exactly_at_its_end(tmp_path: Path) -> None:
    """A lease with ``lease_expires_at <= now`` is not live."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        end = rig.answer(take("t1", "ana", ttl_s=30.0))["lease_expires_at"]
        clock.at = end - 0.001
        assert rig.reason(take("t2", "ben")) == "SCOPE_CONFLICT"
        clock.at = end
        assert rig.hub.state.live(("", "t1"), clock.at) is None
        rig.answer(take("t2", "ben"))


@pytest.mark.usefixtures("before_the_sweep")
def test_inv_ll_2_expiry_frees_the_task_and_is_on_record(tmp_path: Path) -> None:
    """Another agent takes the task over; the journal says that the lease ended."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        rig.answer(take("t1", "ana", ttl_s=30.0))
        clock.at += 30
        rig.answer(take("t1", "ben"))
    with running(tmp_path, clock) as rig:
        kinds = [record.kind for record in rig.journal._store.replay(0)]
        assert kinds == ["claim_granted", "lease_expired", "claim_granted", "message_sent"]


@pytest.mark.parametrize("bad", [float("nan"), float("inf"), -float("inf"), "90", True, None, 10**400, [1]])
def test_inv_ll_3_a_ttl_that_is_not_a_finite_number_becomes_the_default(bad: object) -> None:
    """A lease is never unbounded."""
    assert clamp_ttl(bad) == DEFAULT_TTL_SECONDS


@pytest.mark.parametrize(
    ("asked", "given"), [(1, MINIMUM_TTL_SECONDS), (-5, MINIMUM_TTL_SECONDS), (1e12, MAXIMUM_TTL_SECONDS), (90, 90.0)]
)
def test_inv_ll_3_a_ttl_is_clamped_between_minimum_and_maximum(asked: float, given: float) -> None:
    assert clamp_ttl(asked) == given


def test_widening_adds_paths_and_the_whole_tree_absorbs_all_others(tmp_path: Path) -> None:
    """``add`` keeps what is held; adding the whole tree claims the whole tree."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", ("a",)))
        assert rig.answer(take("t1", "ana", ("b",), add=True))["paths"] == ["a", "b"]
        assert rig.answer(take("t1", "ana", (), add=True))["paths"] == []
        assert rig.answer(take("t1", "ana", ("b",), add=True))["paths"] == []


def test_a_task_has_one_tree_at_a_time(tmp_path: Path) -> None:
    """Naming another tree for a held task is INVALID_SCOPE, and naming none keeps the tree. A new task needs paths."""
    with running(tmp_path) as rig:
        rig.answer(take("t1", "ana", ("a",)))
        assert rig.reason(take("t1", "ana", ("a",), worktree="wt:2")) == "INVALID_SCOPE"
        assert rig.answer(take("t1", "ana", ("a",), worktree=None))["worktree"] == "wt:1"
        assert rig.reason(take("t9", "ana", None)) == "INVALID_SCOPE"


def test_activity_extends_a_lease_only_after_a_quarter_of_it_has_passed(tmp_path: Path) -> None:
    """The epoch and the version do not change. Earlier activity writes no event."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        granted = rig.answer(take("t1", "ana", ttl_s=100.0))
        seq = rig.hub.state.seq
        clock.at += 25
        rig.answer(Heartbeat(agent="ana"))
        assert rig.hub.state.seq == seq
        clock.at += 1
        (claim,) = rig.answer(Heartbeat(agent="ana"))["claims"]
        assert claim["lease_expires_at"] == clock.at + 100
        assert (claim["epoch"], claim["version"]) == (granted["epoch"], granted["version"])


def test_a_sweep_does_not_expire_a_lease_that_is_not_due(tmp_path: Path) -> None:
    """A sweep only names candidates, since a lease may have been extended in the meantime."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        rig.answer(take("t1", "ana", ttl_s=3600.0))
        rig.answer(ExpireDue(tasks=(("", "t1"), ("", "no such"))))
        assert rig.hub.state.live(("", "t1"), clock.at)


def test_inv_ll_4_a_renewal_keeps_the_length_of_its_lease(tmp_path: Path) -> None:
    """A renewal without a TTL reuses the lease's TTL, and so never shortens it."""
    clock = FakeClock()
    with running(tmp_path, clock) as rig:
        long = rig.answer(take("t1", ttl_s=90_000.0))
        clock.at += 5
        again = rig.answer(take("t1", paths=("more",), add=True, ttl_s=None))
        assert again["lease_expires_at"] == long["lease_expires_at"] + 5


def test_inv_ef_2_a_renewal_can_be_fenced(tmp_path: Path) -> None:
    """A renewal that names an epoch succeeds only for the lease with that epoch."""
    with running(tmp_path) as rig:
        assert rig.reason(take("t1", epoch=3)) == "NOT_HELD"
        epoch = rig.answer(take("t1"))["epoch"]
        assert rig.reason(take("t1", epoch=epoch + 1)) == "STALE_EPOCH"
        rig.answer(take("t1", paths=None, epoch=epoch))


def test_inv_me_5_a_renewal_is_charged_to_the_renewing_principal(tmp_path: Path) -> None:
    """If the same agent name renews from another account, the claim moves to that account's quota."""
    with running(tmp_path) as rig:
        rig.answer(take("t1"))
        rig.answer(take("t1", principal="uid:2", paths=("other",)))
        assert {name: list(held) for name, held in rig.hub.state.by_principal.items()} == {"uid:2": [("", "t1")]}


def test_leases_keep_their_remaining_time_when_the_clock_is_set_back(tmp_path: Path) -> None:
    """The clock was decades ahead. Its leases must neither last for decades nor end at once."""
    wild, right = FakeClock(4_000_000_000.0), FakeClock(1_800_000_000.0)
    with running(tmp_path, wild) as rig:
        rig.answer(take("old", "ana", ("a",), ttl_s=600.0))
        wild.at += 100.0
        rig.answer(take("new", "ana", ("b",), ttl_s=600.0))
    with running(tmp_path, right) as rig:
        right.at += 499.0
        assert rig.reason(take("t", "ben", ("a",))) == "SCOPE_CONFLICT"
        right.at += 1.0
        rig.answer(take("t", "ben", ("a",)))
        assert rig.reason(take("u", "ben", ("b",))) == "SCOPE_CONFLICT"
        right.at += 100.0
        rig.answer(take("u", "ben", ("b",)))

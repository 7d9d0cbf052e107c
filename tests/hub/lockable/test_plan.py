"""The plan for lockable claims, without a hub and without Git."""

import random

import pytest
from msgspec.structs import replace

from synapse_git.base.constants import MAX_DECLARED_PATHS
from synapse_git.claimed_work.report import FileLine
from synapse_hub.core.commands import DropEarlier, EndMerged, ReleaseClaim, ReportWork, TakeClaim
from synapse_hub.core.events import made_from
from synapse_hub.core.notices import EndCause
from synapse_hub.core.refusals import Decided
from synapse_hub.lockable import plan
from synapse_hub.lockable.claim_ends import ClaimEnd
from synapse_hub.lockable.claim_steps import DropFiles, FreeFiles, ReportFiles, TakeFiles
from synapse_hub.lockable.clone_places import Where
from synapse_hub.lockable.known_claims import ProjectClaims
from tests.faults.scale import times
from tests.hub.lockable.examples import change, claim
from tests.model_based.core import Core
from tests.model_based.takeovers import ANA, BEN, CYD, NAMESPACE, OWNS_TEAM, take, task_of


def ended(cause, held):
    return ClaimEnd(held, 0.0, cause, {"a": frozenset({"a1"})})


def steps_of(changes, known):
    """List the steps in the order in which a pass sends them."""
    steps = plan.plan(plan.live_changes(changes, known), known)
    return [*steps.proved, *steps.takes, *steps.drops, *steps.frees, *steps.reports]


def in_words(step):
    match step:
        case TakeFiles():
            return f"{'take over' if step.lines else 'take'} {' '.join(step.paths)}"
        case FreeFiles():
            return f"{'merged' if step.is_merged else 'give up'} {' '.join(step.paths)}"
        case DropFiles():
            return f"drop {' '.join(step.paths)}"
        case ReportFiles():
            return "report at once" if step.is_urgent else "report"


A = change("a")
OURS, HIS = claim(ANA, "a"), claim(BEN, "a", versions=("b1",))
TYPED = claim(ANA, "a", task_id="typed")
TAKEN_FROM_US = claim(BEN, "a", epoch=2, earlier=(OURS,))
HIS_PROOF = {(HIS.task_id, 1): ["a"]}

# Each case has this machine's changes, the known claims, what else is known, and the steps.
CASES = {
    "nothing": ([], [], {}, []),
    "a change is taken": ([A], [], {}, ["take a"]),
    "a stashed change is taken": ([change("a", where=Where.ASIDE)], [], {}, ["take a"]),
    "a branch has one claim": ([A, change("b")], [], {}, ["take a b"]),
    "each branch has its claim": ([A, change("b", branch="other")], [], {}, ["take a", "take b"]),
    "a file is taken once": ([A, change("a", "a2", branch="other")], [], {}, ["take a"]),
    "a held change needs nothing": ([A], [OURS], {}, []),
    "a change may move to another branch": ([change("a", branch="other")], [OURS], {}, []),
    "letter case is ignored": ([change("A")], [OURS], {}, []),
    "a discarded file is given up": ([A], [claim(ANA, "a", "b")], {}, ["give up b"]),
    "a merged file ends first": ([], [claim(ANA, "a", "b")], {"merged": {"b"}}, ["merged b"]),
    "a further change outlasts a merge": ([A], [OURS], {"merged": {"a"}}, []),
    "a replaced version is no change": ([A], [OURS], {"replaced": {"a": {"a1"}}}, ["give up a"]),
    "a file that is no longer lockable leaves": ([change("a", is_lockable=False)], [OURS], {}, ["give up a"]),
    "an unseen change keeps its claim": ([change("a", is_unseen=True)], [OURS], {}, []),
    "an unseen change takes none": ([change("a", is_unseen=True)], [], {}, []),
    "an undecided file stays": ([], [OURS], {"undecided": {"a"}}, []),
    "a much later change renews": ([change("a", made_at=4000.0)], [OURS], {}, ["take a"]),
    "the clocks' difference renews nothing": ([change("a", made_at=4000.0)], [OURS], {"clock_ahead_s": 4000.0}, []),
    "a change from the future renews nothing": ([change("a", made_at=4000.0)], [OURS], {"now": 10.0}, []),
    "a released version claims nothing": ([A], [], {"ends": [ended(EndCause.RELEASED, OURS)]}, []),
    "an expired version claims nothing": ([A], [], {"ends": [ended(EndCause.EXPIRED, OURS)]}, []),
    "a newer version claims again": ([change("a", "a2")], [], {"ends": [ended(EndCause.FORCED, OURS)]}, ["take a"]),
    "a release under way is left to its sender": ([A], [OURS], {"ends": [ended(EndCause.RELEASED, OURS)]}, []),
    "a released version keeps no newer claim": (
        [A],
        [replace(OURS, epoch=2)],
        {"ends": [ended(EndCause.RELEASED, OURS)]},
        ["give up a"],
    ),
    "a claim that vanished comes back": ([A], [], {"ends": [ended(EndCause.UNKNOWN, OURS)]}, ["take a"]),
    "a released typed claim passes on": ([A], [], {"ends": [ended(EndCause.RELEASED, TYPED)]}, ["take a"]),
    "a forced typed claim does not": ([A], [], {"ends": [ended(EndCause.FORCED, TYPED)]}, []),
    "a typed claim is enough": ([A], [TYPED], {}, []),
    "a typed claim is never given up": ([], [TYPED], {}, []),
    "a claim in another checkout is not enough": ([A], [replace(TYPED, worktree="wt:2")], {}, ["take a"]),
    "a colleague's file waits": ([A], [HIS], {}, []),
    "a colleague's folder waits": ([change("art/a")], [claim(BEN, "art", task_id="typed")], {}, []),
    "a revoked claim delays": ([A], [replace(OURS, revoked=True)], {}, []),
    "a change on his version takes over": ([change("a", on=["b1"])], [HIS], {}, ["take over a"]),
    "his further version stays": ([change("a", on=["b1"])], [claim(BEN, "a", versions=("b1", "b2"))], {}, []),
    "his unreported file stays": ([change("a", on=["b1"])], [claim(BEN, "a")], {}, []),
    "his typed claim stays": ([change("a", on=["b1"])], [HIS, claim(BEN, "a", task_id="typed")], {}, []),
    "an unseen change takes nothing over": ([change("a", on=["b1"], is_unseen=True)], [HIS], {}, []),
    "his proved merge frees": ([], [HIS], {"proved": HIS_PROOF}, ["merged a"]),
    "an outdated proof frees nothing": ([], [replace(HIS, epoch=2)], {"proved": HIS_PROOF}, []),
    "a taken file may return": ([A], [TAKEN_FROM_US], {}, []),
    "a discarded version must not return": ([], [TAKEN_FROM_US], {}, ["drop a"]),
    "an undecided version may return": ([], [TAKEN_FROM_US], {"undecided": {"a"}}, []),
    "his merged version must not return": ([A], [replace(OURS, earlier=(HIS,))], {"proved": HIS_PROOF}, ["drop a"]),
    "a new version is reported at once": ([A], [claim(ANA, "a", versions=("a0",))], {}, ["report at once"]),
    "a commit is reported": ([change("a", where=Where.BRANCH)], [claim(ANA, "a", versions=("a1",))], {}, ["report"]),
}


@pytest.mark.parametrize("case", CASES)
def test_inv_lk_1_the_steps_follow_from_the_state(case):
    changes, claims, facts, expected = CASES[case]
    assert [*map(in_words, steps_of(changes, ProjectClaims(claims, **facts)))] == expected


def test_files_beyond_a_claims_room_get_another_claim():
    changes = [change(f"{number}.png") for number in range(MAX_DECLARED_PATHS + 1)]
    first, second = steps_of(changes, ProjectClaims())
    assert (len(first.paths), len(second.paths)) == (MAX_DECLARED_PATHS, 1)
    assert first.task_id != second.task_id


FILES = ("a", "b", "c")


class Owner(Core):
    """The hub's real core, as the team's owner."""

    def claims(self):
        return [claim for claim in self.state.claims.values() if claim.live(self.now)]

    def holders(self, path):
        return {claim.holder for claim in self.claims() if path in claim.paths}

    def play_a_past(self, chance):
        """Let three machines take files, take them over, type claims and force them away."""
        self.do(OWNS_TEAM)
        for _ in range(chance.randint(0, 8)):
            person, path = chance.choice([ANA, BEN, CYD]), chance.choice(FILES)
            match chance.choice(["change"] * 6 + ["type", "force"]):
                case "change":
                    line = FileLine(path, (f"{person[0]}1",), ("a1", "b1", "c1"))
                    self.do(take(person, (path,), (line,)))
                case "type":
                    self.do(made_from(take(person, (path,)), TakeClaim, task_id=f"typed-{person[0]}"))
                case "force":
                    self.do(ReleaseClaim(**task_of(person) | {"agent": ANA}, paths=(path,), force=True))

    def apply(self, step):
        if isinstance(step, TakeFiles):
            command = replace(take(ANA, step.paths, step.lines), task_id=step.task_id)
        else:
            task = {"agent": ANA, "namespace": NAMESPACE, "task_id": step.claim.task_id, "epoch": step.claim.epoch}
            match step:
                case FreeFiles():
                    command = (EndMerged if step.is_merged else ReleaseClaim)(**task, paths=step.paths)
                case DropFiles():
                    command = DropEarlier(**task, earlier_epoch=step.part_epoch, paths=step.paths)
                case ReportFiles():
                    command = ReportWork(**task, report=step.report)
        outcome = self.do(command)
        assert isinstance(outcome, Decided), (step, outcome)


def random_change(chance):
    return change(
        chance.choice(FILES),
        chance.choice(["a1", "a2", "a3"]),
        on=chance.sample(["a0", "b1", "c1"], chance.randint(0, 3)),
        where=chance.choice([*Where]),
        branch=chance.choice(["draw", "other"]),
        is_unseen=chance.random() < 0.15,
        is_lockable=chance.random() < 0.9,
        made_at=chance.choice([0.0, 1e9]),
    )


@pytest.mark.parametrize("first_seed", range(0, times(300, 30_000), 100))
def test_inv_lk_1_applying_the_plan_leads_to_an_empty_plan(first_seed):
    for seed in range(first_seed, first_seed + 100):
        chance, owner = random.Random(seed), Owner()
        owner.play_a_past(chance)
        owner.now += chance.choice([0, 0, 4000])
        changes = [random_change(chance) for _ in range(chance.randint(0, 5))]
        merged, undecided, replaced = ({path for path in FILES if chance.random() < 0.2} for _ in range(3))
        known = ProjectClaims(
            now=owner.now,
            ends=[ended(chance.choice([*EndCause]), OURS)],
            replaced=dict.fromkeys(replaced, frozenset({"a2"})),
            merged=merged,
            undecided=undecided,
        )
        for _ in range(20):
            known = known._replace(claims=owner.claims())
            if not (steps := steps_of(changes, known)):
                break
            owner.apply(steps[0])
        assert not steps, f"seed {seed}"

        live = plan.live_changes(changes, known)
        held = {path for claim in known.held for path in claim.paths}
        assert held <= live.keys() | undecided, f"seed {seed}"
        for path, of_path in live.items():
            assert owner.holders(path) or all(one.place.is_unseen for one in of_path), f"seed {seed}"

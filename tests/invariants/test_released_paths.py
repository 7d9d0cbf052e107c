"""Taking single paths out of a claim, by its holder or by force."""

import pytest

from synapse_git.base.constants import REVOCATION_SECONDS
from synapse_git.claimed_work.report import ReportedFile, WorkReport
from synapse_hub.core.claim import Claim
from synapse_hub.core.commands import ReleaseClaim, SaveCheckpoint, TakeClaim
from synapse_hub.core.decide import decide
from synapse_hub.core.events import MessageSent
from synapse_hub.core.refusals import Refusal
from synapse_hub.core.state import State, apply_all, with_claim

KEY = ("p", "t")
FORCE = {"agent": "ben", "force": True, "reason_text": "gone"}


def holding(paths=("a", "b", "src"), **fields):
    """Return a state in which Ana holds ``paths`` for the task t until the time 1000."""
    lease = {"ttl_s": 1000.0, "epoch": 7, "granted_at": 0.0, "lease_expires_at": 1000.0}
    fields = {"holder": "ana", "principal": "uid:1", **lease, **fields}
    return with_claim(State(), KEY, Claim(namespace="p", task_id="t", worktree="", paths=paths, **fields))


def on_a_member():
    return holding(holder="m/ana", principal="m/uid:1")


def release(state, *paths, agent="ana", **fields):
    outcome = decide(state, ReleaseClaim(agent=agent, namespace="p", task_id="t", paths=paths, **fields), 100.0)
    return apply_all(state, outcome.events), outcome


def is_free(state, path, now=100.0):
    take = TakeClaim(agent="cy", namespace="p", task_id="other", paths=(path,), ttl_s=60.0)
    return not isinstance(decide(state, take, now), Refusal)


@pytest.mark.parametrize("how", [{}, FORCE])
def test_the_other_paths_keep_their_end_and_get_a_new_epoch(how):
    state, outcome = release(holding(checkpoint=3, until_merged=True), "a", **how)
    (rest,) = state.claims.values()
    assert (rest.paths, rest.lease_expires_at, rest.ttl_s) == (("b", "src"), 1000.0, 1000.0)
    assert (rest.checkpoint, rest.until_merged) == (3, True)
    assert rest.epoch > 7 and outcome.answer["freed"] == ["a"]
    assert is_free(state, "a") and not is_free(state, "b")
    stale = SaveCheckpoint(agent="ana", namespace="p", task_id="t", epoch=7, data=1)
    assert decide(state, stale, 101.0).reason == "STALE_EPOCH"


@pytest.mark.parametrize("paths", [(), ("src/x",), ("a", "c"), ("",)])
@pytest.mark.parametrize("how", [{}, FORCE])
def test_paths_that_the_claim_does_not_list_release_nothing(paths, how):
    state, outcome = release(holding(), *paths, **how)
    assert outcome.reason == "INVALID_SCOPE" and state.claims[KEY].paths == ("a", "b", "src")


@pytest.mark.parametrize(("held", "released"), [(("a", "b"), ("b", "a")), ((), ("",))])
def test_releasing_the_last_path_ends_the_claim(held, released):
    """A claim without paths would stand for the whole tree."""
    state, outcome = release(holding(held), *released)
    assert not state.claims and outcome.answer["status"] == "released"


def test_only_the_holder_releases_paths_without_force():
    assert release(holding(), "a", agent="ben")[1].reason == "NOT_OWNER"


def test_a_run_keeps_all_of_its_paths_or_loses_all():
    run = holding(process="1:2")
    assert release(run, "a")[1].reason == "INVALID_SCOPE"
    assert not release(run, "a", **FORCE)[0].claims


def test_a_path_taken_from_a_member_is_free_after_the_delay():
    state, outcome = release(on_a_member(), "a", **FORCE)
    assert outcome.answer["revoked_s"] == REVOCATION_SECONDS
    assert not is_free(state, "a", 99.0 + REVOCATION_SECONDS)
    assert is_free(state, "a", 100.0 + REVOCATION_SECONDS)
    assert not is_free(state, "b", 999.0)
    assert [claim.paths for claim in state.owned("m/ana", 100.0)] == [("b", "src")]


def test_the_holder_is_told_which_paths_were_taken():
    _, outcome = release(holding(), "a", **FORCE)
    (notice,) = [event for event in outcome.events if isinstance(event, MessageSent)]
    assert notice.to == "ana"
    assert notice.body.startswith('ben took a (a part of task t) away from you: "gone"')
    assert "synapse-git claim -t t a --shared" in notice.body


def test_the_report_loses_the_released_files():
    """Otherwise a colleague could prove the merge of the rest only if the released file was merged too."""
    report = WorkReport(files=(ReportedFile("a"), ReportedFile("SRC/x")))
    state, _ = release(holding(report=report), "a")
    assert state.claims[KEY].report.files == (ReportedFile("SRC/x"),)


def test_the_other_paths_keep_their_age():
    state, _ = release(holding(since=(("a", 2), ("b", 3))), "a")
    assert dict(state.claims[KEY].since) == {"b": 3, "src": 7}

"""After random steps of several writers, the history and an independent model agree on owners and losses."""

from contextlib import closing

import pytest

from synapse_git.history.lines import new_head
from synapse_git.history.recording.losses import returned_lines, survival
from tests.faults.scale import long_only, times
from tests.history.drivers import InProcess, RealHub
from tests.history.random_work import Work

STEPS = 40


def run_in_process(box, watcher, seed):
    root = box.cwd / f"repo-{seed}"
    work = Work(box, root, seed)
    with closing(InProcess(box, root, watcher, seed)) as driver:
        work.run(driver, STEPS)


@pytest.mark.parametrize("seed", range(times(3, 600)))
def test_the_model_agrees_with_the_watcher_on_off_and_failing(box, seed):
    run_in_process(box, ("on", "off", "failing")[seed % 3], seed)


def test_a_new_line_does_not_take_over_a_reformatted_removal(box):
    """Seed 352 produces a removed line that a formatter would have changed."""
    run_in_process(box, "off", 352)


@pytest.mark.parametrize("seed", range(20))
@long_only
def test_the_model_agrees_with_a_hub_that_overflows_and_is_killed(box, seed):
    root = box.cwd / "repo"
    work = Work(box, root, seed)
    steps = work.dice.sample(range(3, STEPS - 5), 4)
    with closing(RealHub(box, root, dict(zip(steps, ["kill", "overflow"] * 2, strict=True)))) as driver:
        work.run(driver, STEPS)


@long_only
@pytest.mark.parametrize(
    ("target", "name", "broken"),
    [
        pytest.param(returned_lines, "follow_moves", lambda _: None, id="moves-change-owners"),
        pytest.param(survival.Survival, "_stashes", [], id="a-stash-is-a-loss"),
        pytest.param(survival.Survival, "not_committed", lambda *_: [], id="nothing-is-lost"),
        pytest.param(new_head, "rebase", lambda lines, _: list(lines), id="commits-are-not-noticed"),
    ],
)
def test_the_model_catches_a_broken_product(box, monkeypatch, target, name, broken):
    monkeypatch.setattr(target, name, broken)
    with pytest.raises(AssertionError, match=r"(owners|losses): missing"):
        for seed in range(10):
            run_in_process(box, "off", seed)

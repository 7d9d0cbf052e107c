"""Random programs are edited by several writers. Each accepted commit must run, and behave as its writers intended.

The expected behaviour is that of only the committed writers' changes. To see a case, or to try more, run `python -m
tests.changes.commit.running -v SEED`.
"""

import shutil

import pytest

from tests.changes.commit.running import interpreters
from tests.changes.commit.running.cases import Case, FeatureCase, language_of
from tests.faults.scale import LONG, times

MOVED_THEN_REORDERED = 86


def played(box, seed, *, by_command=True, kind=Case):
    extension = language_of(seed).extension
    if extension == "js" and not shutil.which("node"):
        pytest.skip("Node.js runs the program")
    with interpreters.started(extension) as run:
        case = kind(box, seed, run, by_command=by_command)
        case.play()
    return case


@pytest.mark.parametrize("seed", sorted({*range(times(4, 300)), MOVED_THEN_REORDERED}))
def test_no_commit_order_produces_a_wrong_commit(box, seed):
    case = played(box, seed)
    assert not case.faults, "\n".join(case.log)


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(28, id="a variable is renamed in another's new line"),
        pytest.param(74, id="a line is added where a diff would move the next function"),
        pytest.param(97, id="a moved function ends like its new neighbour"),
        pytest.param(132, id="a shorter diff would join two functions"),
        pytest.param(133, id="a moved line is deleted with its import"),
        pytest.param(226, id="a rename reaches a new line and a reformatted one"),
        pytest.param(233, id="reformatted lines are extracted"),
        pytest.param(297, id="a function is moved twice"),
        pytest.param(459, id="a renamed line is deleted"),
        pytest.param(862, id="only two lines are extracted"),
        pytest.param(866, id="one reformatted line is edited, and another deleted"),
    ],
)
def test_some_order_lets_each_writer_commit_separately(box, seed):
    case = played(box, seed, by_command=LONG)
    has_own_commits = any(max(map(len, order)) == 1 for order in case.orders)
    assert has_own_commits and not case.faults, "\n".join(case.log + case.refusals)


@pytest.mark.parametrize("seed", range(times(10, 300)))
def test_features_added_to_one_function_can_all_be_committed_correctly(box, seed):
    case = played(box, seed, by_command=LONG, kind=FeatureCase)
    assert not case.faults and not case.dead_ends, "\n".join(case.log + case.refusals + case.dead_ends)

"""Every commit that is accepted runs, and behaves as its writers' changes alone should.

To see a case, or to play more: `python -m tests.changes.commit.running -v SEED`.
"""

import shutil

import pytest

from tests.changes.commit.running import interpreters
from tests.changes.commit.running.cases import Case, language_of
from tests.faults.scale import times


def played(box, seed):
    extension = language_of(seed).extension
    if extension == "js" and not shutil.which("node"):
        pytest.skip("Node.js runs the program")
    with interpreters.started(extension) as run:
        case = Case(box, seed, run, by_command=True)
        case.play()
    return case


@pytest.mark.parametrize("seed", range(times(8, 300)))
def test_no_order_gives_a_wrong_commit(box, seed):
    case = played(box, seed)
    assert not case.faults, "\n".join(case.log)

"""After any writes, moves and deletions in one turn, with nobody else at work, the undo gives the earlier files.

The oracle is a snapshot of the files and of the index. It knows nothing of renames or of lines.
"""

import random

import pytest

from tests.changes.undo.random_commands import COMMITTED, EARLIER_WORK, Player
from tests.changes.undo.watched import Watched
from tests.faults.scale import times

FORMS = (["--last"], ["claude-1", "--turn", "1"], ["claude-1", "--since", "1"], ["claude-1"])


@pytest.mark.parametrize("seed", range(times(8, 400)))
def test_the_undo_gives_the_earlier_files_and_its_reversal_the_later_ones(box, repo, seed):
    choose = random.Random(seed)
    earlier_work = choose.sample(EARLIER_WORK, choose.choice((0, 3, 6)))
    checkout = Watched(box, COMMITTED, *earlier_work)
    player = Player(checkout, choose)
    calls = [player.call() for _ in range(choose.randint(2, 7))]
    print("played:", earlier_work, calls, FORMS[seed % len(FORMS)])
    checkout.check_round_trip(calls, FORMS[seed % len(FORMS)])

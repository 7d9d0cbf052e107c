"""Undoing a turn of random writes, moves and deletions restores the earlier files, if nobody else has changed them.

The oracle is a snapshot of the files and of the index. It knows nothing about renames or lines.
"""

import random

import pytest

from tests.changes.undo.random_commands import COMMITTED, EARLIER_WORK, Player
from tests.changes.undo.watched import Watched
from tests.faults.scale import times

FORMS = (["--last"], ["claude-1", "--turn", "1"], ["claude-1", "--since", "1"], ["claude-1"])


@pytest.mark.parametrize("seed", range(times(8, 400)))
def test_undo_restores_the_earlier_files_and_can_be_reversed(box, repo, seed):
    choose = random.Random(seed)
    earlier_work = choose.sample(EARLIER_WORK, choose.choice((0, 3, 6)))
    checkout = Watched(box, COMMITTED, *earlier_work)
    player = Player(checkout, choose)
    calls = [player.call() for _ in range(choose.randint(2, 7))]
    print("played:", earlier_work, calls, FORMS[seed % len(FORMS)])
    checkout.check_round_trip(calls, FORMS[seed % len(FORMS)])

"""With nobody else at work, any sequence of `undo` and `redo` moves through exactly the turns' snapshots.

The oracle is a list of snapshots and a position in it, as in an editor.
"""

import random

import pytest

from tests.changes.undo.random_commands import COMMITTED, EARLIER_WORK, Player
from tests.changes.undo.watched import Watched
from tests.faults.scale import times
from tests.simulated_agent.routes import OwnProcess

# Few values, so that a file often returns to a version which it has had.
SAME_LINE = [f"echo value {value} >setting" for value in range(3)]


@pytest.mark.parametrize("seed", range(times(4, 200)))
def test_undo_and_redo_step_through_the_snapshots(box, repo, seed):
    choose = random.Random(seed)
    commits = seed % 2
    box.done("synapse-git", "agents", "install", "claude", "--user")
    checkout = Watched(box, COMMITTED, *choose.sample(EARLIER_WORK, choose.choice((0, 3))), route=OwnProcess)
    snapshots, position = [checkout.files()], 0
    numbers = iter(range(1000))
    for action in ["turn"] * 4 + choose.choices(("undo", "redo", "turn"), (6, 4, 1), k=16):
        if action == "turn":
            checkout.sh("rm -rf ../rehearsal")
            player = Player(checkout, choose)
            player.numbers = numbers
            calls = [player.call() for _ in range(choose.randint(0, 2))] + choose.sample(
                SAME_LINE, choose.randint(0, 1)
            )
            print("turn:", calls)
            checkout.turn(*calls)
            if checkout.files() != snapshots[position]:
                position += 1
                snapshots[position:] = [checkout.files()]
            if commits and choose.random() < 0.5:
                print("commit")
                checkout.by_hand("git add -A; git commit -qm work --allow-empty")
            continue
        pressed = box.synapse(action, *(["--committed"] if commits and action == "undo" else []))
        print(action, pressed.text)
        target = position + (1 if action == "redo" else -1)
        is_possible = 0 <= target < len(snapshots)
        if is_possible:
            position = target
        assert checkout.differing(snapshots[position]) == []
        assert pressed.code == (0 if is_possible else 1)

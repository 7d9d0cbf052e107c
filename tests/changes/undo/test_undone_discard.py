"""The undo of a careless command brings back what it discarded."""

import json

import pytest

from tests.changes.recorded import Recorded, numbered


@pytest.mark.parametrize(("path", "discard"), [("f", "git checkout -q ."), ("new", "git clean -fq")])
def test_the_same_discard_after_its_undo_is_a_loss_again(box, path, discard):
    repo = Recorded(box, {"f": numbered()})
    mine = f"{numbered()}first = by_hand(1)\nsecond = by_hand(2)\n"
    repo.write("you", path, mine)
    repo.begin_turn("ana")
    repo.run("ana", discard)
    repo.undo("ana", last=True)
    assert repo.read(path) == mine
    repo.run("ana", discard)
    [lost] = json.loads(repo.synapse("recover", "--json"))["lost"]
    assert (lost["path"], lost["loss"]) == (path, True)
    repo.synapse("recover", path)
    assert repo.read(path) == mine

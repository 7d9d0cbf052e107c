"""Test undoing the turns that wrote a new file, beginning with the turn that created it."""

import pytest

from tests.changes.recorded import Recorded
from tests.changes.undo.watched import Watched
from tests.simulated_agent.agent import SimulatedAgent


@pytest.mark.parametrize("was_empty", [False, True])
def test_a_new_file_is_removed_when_its_last_remaining_turn_is_undone(box, repo, was_empty):
    work = Watched(box, ["a"], "touch new.py" if was_empty else "true")
    before = work.files()
    work.turn("printf 'a = 1\\nb = 2\\n' >new.py")
    work.agent = SimulatedAgent.started(box, session="second")
    work.turn("echo 'c = 3' >>new.py")
    for agent in ("claude-1", "claude-2"):
        box.done("synapse-git", "undo", agent, "--last")
    assert work.files() == before


def test_undo_lists_only_the_writers_whose_lines_remain(box):
    repo = Recorded(box, {"a": ""})
    for agent, text in (("ana", "a = 1\nb = 2\n"), ("bob", "a = 1\nc = 3\nb = 2\n")):
        repo.begin_turn(agent)
        repo.write(agent, "new.py", text)
    repo.run("you", "echo >>new.py; echo 'mine = 1' >>new.py")
    repo.undo("ana", last=True)
    assert repo.undo("bob", last=True).done[0].writers == ["you"]

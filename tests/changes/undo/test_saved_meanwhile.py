"""An undo does not overwrite a file that is saved after it was planned."""

import pytest

from synapse_git.changes.undo import planning
from tests.changes.recorded import Recorded, numbered


@pytest.mark.parametrize("force", [False, True])
@pytest.mark.parametrize("committed", [False, True])
@pytest.mark.parametrize("change", ["echo agent >>f", "rm f"])
def test_a_file_saved_after_the_undo_is_planned_is_not_overwritten(box, monkeypatch, change, committed, force):
    repo = Recorded(box, {"f": numbered()})
    repo.begin_turn("ana")
    repo.run("ana", change)
    if committed:
        repo.run("ana", "git commit -qam turn")
    make_plan = planning.plan

    def plan_and_save(*arguments):
        plan = make_plan(*arguments)
        (repo.root / "f").write_text("saved meanwhile\n")
        return plan

    monkeypatch.setattr(planning, "plan", plan_and_save)
    outcome = repo.undo("ana", last=True, committed=committed, force=force)

    assert repo.read("f") == "saved meanwhile\n"
    assert not outcome.done
    assert [(place.path, place.why) for place in outcome.left] == [("f", "failed")]

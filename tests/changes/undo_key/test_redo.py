"""`redo` reverses one undo, in all of its files or in none."""

import os

from synapse_git.changes.undo_key import redoing
from synapse_git.changes.undo_key.redo_request import RedoRequest
from synapse_git.changes.work import worktree_files
from synapse_git.history.lines.writers import Cause
from tests.changes.recorded import Recorded


def test_your_edit_since_the_undo_stays_and_the_agent_is_told(box, talk):
    talk.three_turns()
    talk.press("undo")
    talk.agent.heard_by_next_call()
    talk.save("a", "line 10", "MINE")
    assert "+THREE" in box.synapse("redo", "--dry-run", "--json").json()["patch"]
    assert 'Redid turn 3 of claude-1 ("third wish")' in talk.press("redo", cwd=talk.root / "sub")
    assert talk.changed() == ["ONE", "MINE", "TWO", "THREE"]
    assert "+THREE" in talk.press("diff", "claude-1") and "+MINE" in talk.press("diff", "you")
    assert "back" in talk.agent.heard_by_next_call()
    assert "redid claude-1's turn 3" in talk.press("log")


def test_one_file_in_the_way_stops_all(talk):
    talk.turn("both", ("a", "line 2", "NEW"), ("sub/b", "line 2", "NEW"))
    talk.press("undo")
    for script, why in (("echo MINE >sub/b", "sub/b: it has changed"), ("rm sub/b", "sub/b: it was deleted")):
        talk.by_hand(script)
        assert why in talk.press("redo", code=1)
        assert talk.changed() == []
    talk.by_hand("git restore sub/b")
    talk.press("redo")
    assert talk.changed() == talk.changed("sub/b") == ["NEW"]


def test_a_save_during_the_redo_puts_the_other_files_back(box, monkeypatch):
    repo = Recorded(box, {"a": "a\n", "b": "b\n"})
    repo.run("ana", "echo new >a; echo new >b")
    request, write, paths = RedoRequest(repo.undo("ana").id), worktree_files.write, []

    def save_before_second_write(replacer, tree, path, *rest):
        paths.append(path)
        if len(paths) == 2:
            box.write(path, "saved\n")
        write(replacer, tree, path, *rest)

    monkeypatch.setattr(worktree_files, "write", save_before_second_write)
    redone, _ = repo.with_recorder(lambda recorder: redoing.redo(recorder, request, lambda _: Cause()))
    assert [file.path for file in redone.blocked] == [paths[1]]
    assert (repo.read(paths[0]), repo.read(paths[1])) == (f"{paths[0]}\n", "saved\n")


def test_it_needs_the_id_after_a_later_turn_and_on_another_branch(talk):
    talk.three_turns()
    talk.press("undo")
    talk.by_hand("git switch -qc idea")
    assert "on the branch" in talk.press("redo", code=1)
    talk.by_hand("git switch -q -")
    talk.turn("later wish", ("sub/b", "line 2", "LATER"))
    said = talk.press("redo", code=1)
    assert "later wish" in said and talk.changed() == ["ONE", "TWO"]
    talk.follow(said)
    assert talk.changed() == ["ONE", "TWO", "THREE"]
    talk.press("redo", said.split()[-1], code=1)


def test_a_later_undo_of_the_same_line_comes_first(talk):
    talk.turn("one", ("a", "line 2", "ONE"))
    talk.turn("two", ("a", "ONE", "TWO"))
    first = talk.press("undo")
    talk.press("undo")
    talk.follow(talk.press("redo", first.split()[-1], code=1))
    talk.follow(first)
    assert talk.changed() == ["TWO"]


def test_an_agent_steps_both_ways_and_leaves_your_undo(talk):
    talk.three_turns()
    talk.press("undo")
    for key, expected in (("undo", 1), ("undo", 0), ("redo", 1), ("undo", 0), ("redo", 1), ("redo", 2)):
        assert talk.turn(f"{key} that", f"synapse-git {key}").code == 0
        assert talk.changed() == ["ONE", "TWO"][:expected]
    assert talk.turn("more", "synapse-git redo").code == 1
    assert talk.changed() == ["ONE", "TWO"]


def test_it_works_in_a_directory_that_the_undo_has_removed(box, talk):
    talk.turn("script", "mkdir new && echo true >new/run && chmod +x new/run")
    box.done("sh", "-ec", "cd new; synapse-git undo; synapse-git redo")
    assert os.access(talk.root / "new/run", os.X_OK)

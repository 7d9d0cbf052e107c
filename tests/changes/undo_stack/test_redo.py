"""`redo` reverses one undo, in all of its files or in none."""

import os
import re

import pytest

from synapse_git.changes.uncommitted import worktree_files
from synapse_git.changes.undo_stack import redoing
from synapse_git.changes.undo_stack.redo_request import RedoRequest
from synapse_git.history.lines.writers import Cause
from synapse_git.history.recovery.reversal import Reversals
from tests.changes.recorded import Recorded, numbered


def test_redo_keeps_the_users_later_edit_and_notifies_the_agent(box, talk):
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


def test_one_conflicting_file_blocks_the_whole_redo(talk):
    talk.turn("both", ("a", "line 2", "NEW"), ("sub/b", "line 2", "NEW"))
    talk.press("undo")
    for script, why in (("echo MINE >sub/b", "sub/b: it has changed"), ("rm sub/b", "sub/b: it was deleted")):
        talk.by_hand(script)
        assert why in talk.press("redo", code=1)
        assert talk.changed() == []
    talk.by_hand("git restore sub/b")
    talk.press("redo")
    assert talk.changed() == talk.changed("sub/b") == ["NEW"]


def test_a_save_during_the_redo_rolls_back_the_other_files(box, monkeypatch):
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


def test_redo_needs_an_id_after_a_later_turn_or_branch_switch(talk):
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


def test_a_later_undo_of_the_same_line_must_be_redone_first(talk):
    talk.turn("one", ("a", "line 2", "ONE"))
    talk.turn("two", ("a", "ONE", "TWO"))
    first = talk.press("undo")
    talk.press("undo")
    talk.follow(talk.press("redo", first.split()[-1], code=1))
    talk.follow(first)
    assert talk.changed() == ["TWO"]


def test_an_agent_can_undo_and_redo_but_not_redo_the_users_undo(talk):
    talk.three_turns()
    talk.press("undo")
    for key, expected in (("undo", 1), ("undo", 0), ("redo", 1), ("undo", 0), ("redo", 1), ("redo", 2)):
        assert talk.turn(f"{key} that", f"synapse-git {key}").code == 0
        assert talk.changed() == ["ONE", "TWO"][:expected]
    assert talk.turn("more", "synapse-git redo").code == 1
    assert talk.changed() == ["ONE", "TWO"]


def test_redo_works_in_a_directory_that_the_undo_removed(box, talk):
    talk.turn("script", "mkdir new && echo true >new/run && chmod +x new/run")
    box.done("sh", "-ec", "cd new; (cd ..; synapse-git undo); synapse-git redo")
    assert os.access(talk.root / "new/run", os.X_OK)


def test_a_turn_redone_into_a_renamed_file_is_undone_next(talk):
    talk.turn("one", ("sub/b", "line 2", "ONE"))
    talk.turn("two", ("a", "line 2", "TWO"))
    talk.press("undo")
    talk.by_hand("git mv a c")
    talk.press("redo")
    assert talk.changed("c") == ["TWO"]
    talk.press("undo")
    assert (talk.changed("sub/b"), talk.changed("c")) == (["ONE"], [])
    talk.press("undo")
    assert talk.changed("sub/b") == []


def test_the_undo_of_a_commit_can_be_redone_after_a_stash_and_its_pop(talk):
    talk.turn("one", ("a", "line 2", "ONE"), "git commit -qam work")
    talk.press("undo", "--committed")
    talk.by_hand("git stash")
    talk.by_hand("git stash pop")
    talk.press("redo")
    assert talk.changed() == ["ONE"]


def test_undo_of_one_file_steps_through_the_turns_of_several_agents(talk, claude):
    talk.turn("one", ("a", "line 2", "ONE"))
    talk.turn("two", ("a", "line 20", "TWO"), agent=claude("second"))
    for expected in (["ONE"], []):
        talk.press("undo", "--", "a")
        assert talk.changed() == expected
    talk.press("redo")
    assert talk.changed() == ["ONE"]


def three_recorded_turns(box):
    repo = Recorded(box, {"a": numbered(30)})
    for number in (5, 15, 25):
        repo.begin_turn("ana")
        repo.edit("ana", "a", f"line {number}\n", f"size = {number}\n")
    return repo


def bring_back(repo, undone):
    redone, _ = repo.with_recorder(lambda recorder: redoing.redo(recorder, RedoRequest(undone.id), lambda _: Cause()))
    assert redone.paths == ["a"]


@pytest.mark.parametrize("save", ["true", "echo MINE >>a"])
def test_turns_redone_after_a_commit_can_be_undone_again(box, save):
    repo = three_recorded_turns(box)
    undos = [repo.undo("ana", turn=number) for number in (3, 2)]
    repo.run("you", save)
    repo.run("you", "git commit -qam rest")
    for undone in reversed(undos):
        bring_back(repo, undone)
    assert not repo.undo("ana", turn=3).left
    assert repo.read("a") == repo.git("show", "HEAD:a").rstrip().replace("line 15", "size = 15") + "\n"
    assert not repo.undo("ana", turn=2).left
    assert repo.status() == []


def test_a_redone_turn_can_be_committed_alone(box, talk):
    talk.three_turns()
    talk.press("undo", "1-")
    talk.press("redo")
    talk.press("commit", "--of", "claude-1", "--turn", "2", "-m", "second")
    assert box.done("git", "show", "HEAD:a").split() == numbered(30).replace("line 15", "TWO").split()


def test_undoing_with_corrections_leaves_no_trace_of_the_corrected_line(box):
    repo = three_recorded_turns(box)
    repo.edit("you", "a", "size = 25", "size = 26")
    repo.edit("you", "a", "line 10", "MINE")
    (file,) = repo.undo("ana", since=1, with_corrections=True).done
    assert file.writers == ["you"]
    repo.undo("you")
    assert repo.status() == []


def test_redo_by_turn_number_reverses_the_undo_of_one_line(talk):
    talk.turn("both", ("a", "line 2", "ONE"), ("a", "line 20", "TWO"))
    talk.press("undo", "--", "a:2")
    assert 'Redid a part of turn 1 of claude-1 ("both")' in talk.press("redo", "1")
    assert talk.changed() == ["ONE", "TWO"]


def try_redo(repo, undone, actor=""):
    request = RedoRequest(undone.id, actor)
    return repo.with_recorder(lambda recorder: redoing.redo(recorder, request, lambda _: Cause()))[0]


def test_a_later_undo_is_named_only_if_it_is_the_obstacle(box):
    repo = three_recorded_turns(box)
    repo.begin_turn("ana")
    repo.edit("ana", "a", "size = 25", "size = 26")
    fourth, third, _ = (repo.undo("ana", turn=number) for number in (4, 3, 2))
    assert try_redo(repo, fourth).first == third.id
    repo.edit("you", "a", "line 25", "MINE")
    for undone in (fourth, third):
        redone = try_redo(repo, undone)
        assert redone.blocked and not redone.first


@pytest.mark.parametrize(("actor", "end", "is_new"), [("", "\n", True), ("ana", "\r\n", False), ("", "\n", False)])
def test_the_users_edit_follows_a_redone_rename_and_stays_theirs(box, actor, end, is_new):
    text = numbered(30).replace("\n", end)
    repo = Recorded(box, {"other": "other\n"} if is_new else {"a": text})
    repo.begin_turn("ana")
    if is_new:
        repo.write("ana", "a", text)
    repo.begin_turn("ana")
    repo.run("ana", "mv a b")
    repo.edit("ana", "b", "line 5", "FIVE")
    undone = repo.undo("ana", turn=2)
    repo.write("you", "a", f"{text}MINE{end}")
    assert try_redo(repo, undone, actor).paths == ["a", "b"]
    assert repo.read("b") == text.replace("line 5", "FIVE") + f"MINE{end}"
    assert not (box.cwd / "a").exists()
    yours = repo.synapse("diff", "you")
    assert "+MINE" in yours and "+FIVE" not in yours and "-line 9" not in yours
    assert not repo.undo("ana", turn=2).left
    assert repo.read("a") == f"{text}MINE{end}" and not (box.cwd / "b").exists()


def test_a_refused_redo_of_a_rename_never_advises_keeping_both_names(talk):
    talk.turn("rename", "mv a c", ("c", "line 5", "FIVE"))
    undo_id = talk.press("undo").split()[-1]
    talk.save("a", "line 5", "MINE")
    said = talk.press("redo", code=1)
    assert "recover" not in said and "synapse-git diff claude-1 1" in said
    said = talk.box.synapse("recover", "a", "--undo", undo_id).text
    assert "--force" in said and "--beside" not in said
    assert talk.changed() == ["MINE"] and not (talk.root / "c").exists()


def test_a_save_while_the_redo_is_planned_is_not_overwritten(box, monkeypatch):
    repo = Recorded(box, {"a": "a\n"})
    repo.write("ana", "a", "new\n")
    request, plan = RedoRequest(repo.undo("ana").id), Reversals.of

    def save_after_planning(*arguments):
        result = plan(*arguments)
        box.write("a", "saved\n")
        return result

    monkeypatch.setattr(Reversals, "of", save_after_planning)
    redone, _ = repo.with_recorder(lambda recorder: redoing.redo(recorder, request, lambda _: Cause()))
    assert [file.path for file in redone.blocked] == ["a"]
    assert repo.read("a") == "saved\n"


def test_the_printed_commands_switch_between_two_attempts(talk):
    talk.turn("as a grid", ("a", "line 15", "GRID"))
    talk.press("undo")
    talk.turn("as a row", ("a", "line 15", "ROW"))
    talk.turn("unrelated", ("a", "line 25", "OTHER"))
    for number, obstacle, line in (("1", "as a row", "GRID"), ("2", "as a grid", "ROW")):
        said = talk.press("redo", number, code=1)
        assert obstacle in said and "unrelated" not in said
        for command in re.findall(r"synapse-git (?:undo|redo) .*", said):
            talk.follow(command)
        assert talk.changed() == [line, "OTHER"]


def test_redo_prints_how_to_stage_what_the_undo_unstaged(box, talk):
    talk.turn("rename", "git mv a 'new [name]'", ("sub/b", "line 2", "UNSTAGED"))
    before = box.done("git", "status", "--porcelain")
    talk.press("undo")
    said = talk.press("redo", cwd=talk.root / "sub")
    box.done("sh", "-c", f"cd sub; {said.partition('To stage it: ')[2]}")
    assert box.done("git", "status", "--porcelain") == before

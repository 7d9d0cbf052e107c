"""Lines that a later turn has only moved belong in the commit of the turn that wrote them."""

import pytest

from tests.changes.recorded import Recorded, numbered

BLOCK = "Preheat the oven first.\nWeigh the flour and butter.\nKnead until it is smooth.\n"
SECRET = "The safe opens with 4711.\n"


def after_first_turn(box, text=BLOCK):
    repo = Recorded(box, {"notes.md": numbered(40)})
    repo.begin_turn("ana")
    repo.edit("ana", "notes.md", "line 18\n", "A new heading\n")
    repo.edit("ana", "notes.md", "line 30\n", "line 30\n" + text)
    repo.begin_turn("ana")
    return repo


def commit(box, turn, *options):
    return box.synapse("commit", "-m", "turn", "--of", "ana", "--turn", str(turn), *options)


@pytest.mark.parametrize("pasted", [BLOCK, BLOCK + "Enjoy it.\n"], ids=["unchanged", "extended"])
@pytest.mark.parametrize("steps", ["cut paste", "paste cut", "cut prompt paste"])
def test_a_moved_block_is_committed_at_its_original_position(box, steps, pasted):
    repo = after_first_turn(box)
    first = repo.read("notes.md")
    for step in steps.split():
        if step == "cut":
            repo.edit("ana", "notes.md", "line 30\n" + BLOCK, "line 30\n")
        elif step == "paste":
            repo.edit("ana", "notes.md", "line 4\n", "line 4\n" + pasted)
        else:
            repo.begin_turn("ana")
    assert commit(box, 1).code == 0
    assert repo.git("show", "HEAD:notes.md") == first
    assert commit(box, 2).code == 0
    if "prompt" in steps:
        assert commit(box, 3).code == 0
    assert repo.status() == []


def test_a_line_that_was_cut_and_not_pasted_is_not_committed(box):
    repo = after_first_turn(box, BLOCK + SECRET)
    first = repo.read("notes.md")
    repo.edit("ana", "notes.md", BLOCK + SECRET, "")
    repo.edit("ana", "notes.md", "line 4\n", "line 4\n" + BLOCK)
    assert commit(box, 1, "--force").code == 0
    assert repo.git("show", "HEAD:notes.md") == first.replace(SECRET, "")


def test_a_block_moved_by_another_agent_is_still_committed(box):
    repo = after_first_turn(box)
    repo.edit("ben", "notes.md", BLOCK, "")
    repo.edit("ben", "notes.md", "line 4\n", "line 4\n" + BLOCK)
    assert commit(box, 1).code == 0
    assert BLOCK in repo.git("show", "HEAD:notes.md")


@pytest.mark.parametrize("your_line", ["", "Written by hand.\n"], ids=["clean_in_between", "shared"])
def test_an_untraceable_move_is_refused_with_advice_to_add_its_turn(box, your_line):
    repo = Recorded(box, {"notes.md": numbered(40)})
    repo.edit("you", "notes.md", "line 18\n", "line 18\n" + your_line)
    repo.begin_turn("ana")
    repo.write("ana", "other.md", "See the notes.\n")
    repo.edit("ana", "notes.md", "line 30\n", "line 30\n" + BLOCK)
    repo.begin_turn("ana")
    repo.edit("ana", "notes.md", BLOCK, "")
    repo.edit("ana", "notes.md", "line 4\n", "line 4\n" + BLOCK)
    refused = commit(box, 1)
    assert refused.code == 1 and "--turn 2" in refused.err, refused.text
    assert commit(box, 1, "--turn", "2").code == 0
    assert BLOCK in repo.git("show", "HEAD:notes.md")

"""Test undoing single hunks, which are selected by a range of lines."""

import random

import pytest

from synapse_git.changes.undo.request import LineRange
from tests.changes.recorded import Recorded, numbered
from tests.faults.scale import times

BOTH = pytest.mark.parametrize("choice", [{}, {"last": True}], ids=["writer", "turn"])


def started(box, files):
    repo = Recorded(box, files)
    repo.begin_turn("ana")
    return repo


def undo_at(repo, path, first, end=0, **options):
    return repo.undo("ana", path, lines=[LineRange(path, first, end or first)], **options)


@BOTH
@pytest.mark.parametrize("seed", range(times(3, 20)))
def test_hunks_are_undone_in_any_order_and_the_rest_stays_usable(box, choice, seed):
    """Afterwards the remaining hunks can still be committed or undone."""
    chance = random.Random(seed)
    end = chance.choice(["\n", "\r\n"])
    text = numbered(20)
    repo = started(box, {"f": text.replace("\n", end), ".gitattributes": chance.choice(["", "f text"])})
    edits = {}
    for number in range(2, 20, 3):
        old = f"line {number}\n"
        edits[number] = chance.choice(["", f"NEW {number}\n\nMORE {number}\n", f"{old}ADDED {number}\n"])
    numbers = chance.sample(sorted(edits), len(edits))
    yours = chance.sample(numbers, chance.randrange(2))
    for number in numbers:
        repo.edit("you" if number in yours else "ana", "f", f"line {number}{end}", edits[number].replace("\n", end))

    def with_edits(kept):
        result = text
        for number in kept:
            result = result.replace(f"line {number}\n", edits[number])
        return result.replace("\n", end)

    for number in chance.sample(sorted(set(numbers) - set(yours)), 2):
        above = repo.read("f").splitlines().index(f"line {number + 1}")
        assert not undo_at(repo, "f", above, **choice).left
        numbers.remove(number)
        assert repo.read("f") == with_edits(numbers)
    if chance.random() < 0.5:
        repo.synapse("commit", "-m", "rest", "--of", "ana", "--turn", "1")
        assert repo.git("show", "HEAD:f").splitlines() == with_edits(set(numbers) - set(yours)).splitlines()
    else:
        assert not repo.undo("ana", last=chance.random() < 0.7).left
        assert repo.read("f") == with_edits(yours)


def test_a_deletion_is_selected_only_by_its_two_neighbouring_lines(box):
    repo = started(box, {"f": numbered()})
    repo.edit("ana", "f", "line 5\n", "")
    refused = [undo_at(repo, "f", line, dry_run=True).refused for line in (3, 4, 5, 6)]
    assert refused == [True, False, False, True]


@BOTH
def test_a_new_file_is_undone_only_if_the_range_covers_it(box, choice):
    repo = started(box, {"f": ""})
    repo.write("ana", "new", numbered(3))
    assert undo_at(repo, "new", 1, 2, **choice).refused
    undo_at(repo, "new", 1, 3, **choice)
    assert repo.status() == []


@BOTH
@pytest.mark.parametrize("user", ["a.py", "b.py"])
def test_a_definition_stays_while_the_same_writer_uses_it(box, choice, user):
    repo = started(box, {"a.py": "x = 1\ny = 2\n", "b.py": "import a\ny = 2\n"})
    repo.edit("ana", user, "y = 2", "y = rate" if user == "a.py" else "y = a.rate")
    repo.edit("ana", "a.py", "x = 1", "rate = 3\nx = 1")
    outcome = undo_at(repo, "a.py", 1, **choice)
    assert outcome.refused
    assert [(left.path, left.writers) for left in outcome.left] == [(user, ["ana"])]


@BOTH
def test_a_file_keeps_its_new_name_and_its_other_staged_changes(box, choice):
    repo = started(box, {"f": numbered()})
    repo.run("ana", "git mv f g")
    repo.edit("ana", "g", "line 3", "GOOD")
    repo.edit("ana", "g", "line 9", "BAD")
    repo.git("add", "g")
    assert not undo_at(repo, "g", 9, **choice).left
    assert repo.read("g") == numbered().replace("line 3", "GOOD")
    assert repo.status() == ["R  f -> g"]


@BOTH
def test_only_the_chosen_hunk_is_removed_from_the_index(box, choice):
    repo = started(box, {"f": numbered()})
    repo.edit("ana", "f", "line 3", "GOOD")
    repo.edit("ana", "f", "line 9", "BAD")
    repo.git("add", "f")
    repo.edit("you", "f", "line 6", "MINE")
    undo_at(repo, "f", 9, **choice)
    assert repo.git("show", ":f") == numbered().replace("line 3", "GOOD")


@BOTH
def test_undoing_a_hunk_gives_the_replaced_line_back_to_the_user(box, choice):
    repo = started(box, {"f": numbered()})
    repo.edit("you", "f", "line 9", "MINE")
    repo.edit("ana", "f", "line 3", "GOOD")
    repo.edit("ana", "f", "MINE", "something else")
    undo_at(repo, "f", 9, **choice)
    assert "+MINE" in repo.synapse("diff", "you")


@BOTH
def test_undoing_half_of_a_move_of_the_users_line_is_refused(box, choice):
    repo = started(box, {"f": numbered()})
    repo.write("you", "f", "a line of mine\n" + numbered())
    repo.write("ana", "f", numbered() + "a line of mine\n")
    assert undo_at(repo, "f", 13, **choice).refused


@BOTH
@pytest.mark.parametrize("written", ["first try", "line 3\nfirst try"])
def test_a_dependency_blocks_only_its_own_hunk(box, choice, written):
    repo = started(box, {"f": numbered()})
    repo.edit("ana", "f", "line 3", written)
    repo.edit("you", "f", "first try", "first try, mended")
    expected = repo.read("f")
    repo.edit("ana", "f", "line 9", "BAD")
    assert undo_at(repo, "f", 3, 4, **choice).refused
    undo_at(repo, "f", 9, 10, **choice)
    assert repo.read("f") == expected


@BOTH
def test_files_without_hunks_are_chosen_whole(box, choice):
    repo = started(box, {"f": numbered(), "gone": "gone\n", "image": "\0old", "tool": "tool\n"})
    repo.run("ana", "git mv f g; rm gone; printf '\\0new' >image; chmod +x tool; echo new >new")
    offers = repo.undo("ana", lists_changes=True, **choice).changes
    assert [offer.path for offer in offers] == ["g", "gone", "image", "new", "tool"]
    repo.undo("ana", changes=[offer.id for offer in offers[::2]], **choice)
    assert repo.status() == [" D gone", "?? new"]


@BOTH
def test_undoing_the_last_json_entry_removes_its_comma(box, choice):
    repo = started(box, {"f.json": '{\n "a": 1,\n "b": 2,\n "c": 3\n}'})
    repo.write("ana", "f.json", '{\n "a": 0,\n "b": 2,\n "c": 3,\n "d": 4\n}')
    undo_at(repo, "f.json", 5, **choice)
    assert repo.read("f.json") == '{\n "a": 0,\n "b": 2,\n "c": 3\n}'

"""Test undos after a writer has moved a function among others that have mostly the same lines.

Each seed generates a sequence of random edits in which that happens.
"""

import pytest

from tests.changes.separability.random_days import Day, needs_node


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(57, id="a shorter diff would make the move another writer's deletion"),
        pytest.param(36, id="it deletes a line that reads like one which another writer has removed"),
    ],
)
def test_a_moved_function_is_undone_exactly(box, seed):
    day = Day(box, "py", seed)
    assert ("cy", "_move_function") in day.edits
    assert day.repo.undo("cy").left == []
    assert day.repo.picture() == day.pictures[-2]


def test_a_removed_line_is_not_restored_into_the_wrong_function(box):
    """ana removes a line, and another function then takes the place of the function that had it."""
    day = Day(box, "py", 47)
    assert day.edits[0] == ("ana", "_remove_statement")
    assert [day.try_undo(writer) for writer in ("cy", "ana", "bob", "ana")] == [True, False, True, True]
    assert day.repo.picture() == day.pictures[0]


@pytest.mark.parametrize(
    ("language", "seed", "order"),
    [
        pytest.param("js", 35, ("ana", "cy", "bob"), marks=needs_node, id="it has moved another's line"),
        pytest.param("json", 55, ("bob", "cy", "ana"), id="it has renamed the file"),
    ],
)
def test_the_last_writer_can_be_undone_after_an_earlier_one(box, language, seed, order):
    day = Day(box, language, seed)
    assert all(day.try_undo(writer) for writer in order)
    assert day.repo.picture() == day.pictures[0]


@pytest.mark.parametrize(("language", "seed"), [("py", 44), pytest.param("js", 35, marks=needs_node)])
def test_the_last_turns_are_undone_after_an_earlier_one(box, language, seed):
    day = Day(box, language, seed, ["ana"] * 3)
    assert all(day.try_undo("ana", turn=turn) for turn in (1, 3, 2))
    assert day.repo.picture() == day.pictures[0]

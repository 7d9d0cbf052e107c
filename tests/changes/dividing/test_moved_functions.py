"""The last writer has moved a function among others that have mostly the same lines."""

import pytest

from tests.changes.dividing.test_laws import Day


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(57, id="a shorter diff would make the move another writer's deletion"),
        pytest.param(36, id="it deletes a line that reads like one which another writer has removed"),
    ],
)
def test_it_is_undone_exactly(box, seed):
    day = Day(box, "py", seed)
    assert ("cy", "_move_function") in day.edits
    assert day.repo.undo("cy").left == []
    assert day.repo.picture() == day.pictures[-2]

"""Test three laws of partial undos and commits on random programs with repeated lines, moves and renames.

Undoing the last writer restores the previous version. Undoing everything restores HEAD. Committing everything puts the
working file into HEAD. A parser checks the intermediate versions.
"""

import pytest

from tests.changes.separability.random_days import WRITERS, Day, needs_node
from tests.faults.scale import times

pytestmark = [
    pytest.mark.parametrize("seed", range(times(1, 60))),
    pytest.mark.parametrize("language", ["py", pytest.param("js", marks=needs_node), "json"]),
]


def test_undoing_the_last_writer_restores_the_previous_version(box, language, seed):
    day = Day(box, language, seed)
    for writer, before in reversed([*zip(WRITERS, day.pictures, strict=False)]):
        assert day.repo.undo(writer).left == [], day.edits
        assert day.repo.picture() == before, day.edits


def test_undoing_all_writers_in_any_allowed_order_restores_head(box, language, seed):
    day = Day(box, language, seed)
    waiting = list(WRITERS)
    while waiting:
        waiting.remove(next(writer for writer in day.shuffled(waiting) if day.try_undo(writer)))
    assert day.repo.picture() == day.pictures[0], day.edits


def test_undoing_all_turns_in_any_allowed_order_restores_head(box, language, seed):
    day = Day(box, language, seed, ["ana"] * 3)
    waiting = [1, 2, 3]
    while waiting:
        waiting.remove(next(turn for turn in day.shuffled(waiting) if day.try_undo("ana", turn=turn)))
    assert day.repo.picture() == day.pictures[0], day.edits


def test_committing_all_writers_in_any_allowed_order_commits_the_whole_file(box, language, seed):
    day = Day(box, language, seed)
    for writer in day.shuffled(WRITERS):
        head = day.head()
        ended = box.synapse("commit", "-m", writer, "--of", writer)
        if "Nothing was committed" in ended.err:
            assert (ended.code, day.head()) == (1, head)
            together = ended.err.rpartition("synapse-git ")[2].split()
            day.repo.synapse(*together)
        else:
            assert ended.code == 0 or "nothing to commit" in ended.err, ended.err
        day.check(day.head())
    assert day.head() == day.repo.picture() == day.pictures[-1], day.edits

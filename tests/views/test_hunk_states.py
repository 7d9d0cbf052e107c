"""Test how a turn's hunks are located in the current file, and classified as present, edited or gone."""

import difflib
import random

from synapse_git.views import hunk_states, patch_files


def hunks_of(old, new, present):
    def patch(context):
        text = "\n".join(["diff --git a/f b/f", *difflib.unified_diff(old, new, n=context, lineterm="")])
        return patch_files.parse(text)[0].lines

    return hunk_states.find(patch(3), patch(10_000), present)


def test_the_state_and_position_of_random_hunks_are_found():
    for seed in range(300):
        rng = random.Random(seed)
        old, new, present, expected = [], [], [], []
        for hunk in range(rng.randint(1, 5)):
            removed_count, added_count = rng.choice([(0, 1), (0, 3), (2, 0), (1, 1), (3, 2)])
            removed = [f"old {hunk} {line}" for line in range(removed_count)]
            added = [f"new {hunk} {line}" for line in range(added_count)]
            state, now = rng.choice([("present", added), ("gone", removed), ("edited", [f"later {hunk}"])])
            expected.append((state, len(present), len(now)))
            same = [f"same {hunk} {line}" for line in range(rng.randint(2, 9))]
            old += removed + same
            new += added + same
            present += [*now, same[0], *[f"mine {hunk}"] * rng.randint(0, 3), *same[1:]]
        for found, (state, above, length) in zip(hunks_of(old, new, present), expected, strict=True):
            assert found.state == state, seed
            if state == "present":
                lines = (above + 1, above + length) if length else (max(above, 1), above + 1)
                assert (found.first, found.last) == lines, seed


def test_of_two_equal_hunks_only_the_undone_one_is_gone():
    hunks = hunks_of([*"abcd"], [*"aXbcXd"], [*"abcXd"])
    assert [hunk.state for hunk in hunks] == ["gone", "present"]


def test_the_lines_to_undo_do_not_overlap_a_neighbouring_hunk():
    first, second = hunks = hunks_of([*"aXbcYd"], [*"abcd"], [*"abcd"])
    assert hunk_states.lines_to_undo(first, hunks)[1] < second.first
    assert hunk_states.lines_to_undo(second, hunks)[0] > first.last

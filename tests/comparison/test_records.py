"""Tests for which undos of two releases are compared with each other."""

from tests.comparison.records import Record, pairs


def compared(old_results, new_results, **fields):
    earlier = {"history": [Record("history", "undo", result, **fields) for result in old_results]}
    present = {"history": [Record("history", "undo", result, **fields) for result in new_results]}
    return [(old.result, new.result) for old, new in pairs(earlier, present)]


def test_a_history_is_compared_up_to_its_first_difference():
    assert compared("abc", "axy") == [("a", "a"), ("b", "x")]


def test_the_comparison_goes_on_after_an_undo_that_was_reversed():
    assert compared("ab", "xy", is_reversed=True) == [("a", "x"), ("b", "y")]


def test_an_undo_that_only_one_program_reached_is_a_difference():
    assert compared("a", "abc") == [("a", "a"), ("not played", "b")]

"""The optimized passes over all lines of a file give the same results as straightforward versions."""

import random
import re
from itertools import pairwise
from unittest import mock

import pytest

from synapse_git.history.lines import diff_window, line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer
from synapse_git.history.storage.file_owners import Owned, Ownership
from tests.faults.scale import times

ANA = frozenset({Writer(("ana",))})
MARKS = (NOBODY, NOBODY, NOBODY, ANA, frozenset({PERSON}), ANA | {Writer(("ben",))})
TOUCH_UPS = (None, None, TouchUp(ANA, (b"old\n",), (b"new\n",), (None,)))


def random_lines(dice):
    lines = []
    for _ in range(dice.randrange(8)):
        fields = dice.choice(MARKS), dice.choice(MARKS), dice.choice(TOUCH_UPS), dice.choice(MARKS)
        for _ in range(dice.randrange(1, 5)):
            lines.append(Line(b"%d\n" % dice.randrange(9), *fields))
    return lines


def test_only_a_line_feed_ends_a_line():
    dice = random.Random(1)
    for _ in range(2000):
        content = bytes(dice.choices(b"ab\n\n\r\f\v\0\x85", k=dice.randrange(12)))
        assert line_matching.split(content) == re.findall(rb"[^\n]*\n|[^\n]+", content)


def test_lines_are_packed_into_the_fewest_runs_and_come_back_the_same():
    dice = random.Random(2)
    for _ in range(500):
        lines = random_lines(dice)
        ownership = Ownership.of(Owned(lines))
        borders = sum(above[1:] != below[1:] for above, below in pairwise(lines))
        assert len(ownership.runs) == borders + bool(lines)
        unpacked = ownership.with_text(line_owners.current(lines)).lines
        assert unpacked == lines
        assert line_owners.owners(unpacked) == ownership.owners


def random_versions(dice):
    """Two texts with blank, repeated and unique lines. The second has a few pieces replaced, moved or copied."""
    blank_share, kinds = dice.choice((0.0, 0.2, 0.7)), dice.choice((3, 30, 100, 300, 3000))

    def line():
        if dice.random() < blank_share:
            return dice.choice((b"\n", b"\n", b"}\n", b" " * dice.randrange(40) + b"\n"))
        kind = dice.randrange(kinds)
        return b"    " * (kind % 3) + b"%d\n" % kind

    old = [line() for _ in range(dice.randrange(1, 200))]
    new, middle = list(old), dice.randrange(len(old))
    for _ in range(dice.randrange(4)):
        start, source = middle + dice.randrange(8), max(middle + dice.randrange(-8, 12), 0)
        piece = dice.choice(([], [line(), line()], old[source : source + 4], old[source:start]))
        new[start : start + dice.choice((0, 0, 1, 4))] = piece
    end = dice.choice(([], [b"no line end"]))
    return old + end, new + dice.choice((end, end, end, []))


@pytest.mark.parametrize("margin", [2, 5, diff_window._MARGIN])
def test_a_windowed_diff_equals_the_diff_of_the_whole_file(monkeypatch, margin):
    monkeypatch.setattr(diff_window, "_MARGIN", margin)
    monkeypatch.setattr(diff_window, "_MIN_LEFT_OUT", 1)
    dice, cases, shortened = random.Random(margin), times(1000, 20_000), 0
    for _ in range(cases):
        old, new = random_versions(dice)
        with mock.patch.object(diff_window, "around_change", diff_window.Window):
            expected = line_matching.hunks(old, new)
        assert line_matching.hunks(old, new) == expected
        shortened += len(diff_window.around_change(old, new).old) < len(old)
    assert shortened > cases / 10

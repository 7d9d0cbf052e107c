"""The passes over all lines of a file are written for speed. They give what the plain forms give."""

import random
import re
from itertools import pairwise

from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, PERSON, Writer
from synapse_git.history.storage.file_owners import Owned, Ownership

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

"""Shorten two versions of a long file to the part that decides their patience diff. Pure.

That diff first pairs the lines that occur once in each version, and no hunk extends or slides past such a pair. So the
equal lines beyond a pair matter only in that they may repeat a line near the change, which is then not unique.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from itertools import chain
from typing import NamedTuple

# Equal lines that are kept on each side of the change.
_MARGIN = 30
# Finding a window takes longer than the diff of fewer lines.
_MIN_LEFT_OUT = 200
# Slices compare faster than their lines one by one.
_BATCH = 50


class Window(NamedTuple):
    """``offset``: add it to the index of a changed line in ``old`` or ``new`` to get that in the whole file."""

    old: Sequence[bytes]
    new: Sequence[bytes]
    offset: int = 0


def around_change(old: Sequence[bytes], new: Sequence[bytes]) -> Window:
    """The whole versions, if they are short or have no unique lines around the change."""
    equal_above = _count_equal(old, new)
    equal_below = _count_equal(old[equal_above:][::-1], new[equal_above:][::-1])
    above, below = max(equal_above - _MARGIN, 0), max(equal_below - _MARGIN, 0)
    if above + below < _MIN_LEFT_OUT:
        return Window(old, new)
    old_part, new_part = old[above : len(old) - below], new[above : len(new) - below]
    in_old, in_new = Counter(old_part), Counter(new_part)
    repeated = {*in_old, *in_new}.intersection(chain(old[:above], old[len(old) - below :]))

    def is_anchor(line: bytes) -> bool:
        # Git's indent heuristic looks past blank lines.
        return in_old[line] == in_new[line] == 1 and line not in repeated and not line.isspace()

    is_closed_above = not above or any(map(is_anchor, old_part[:_MARGIN]))
    # Below a hunk, it looks at two lines.
    is_closed_below = not below or sum(map(is_anchor, old_part[-_MARGIN:])) >= 2
    if not (is_closed_above and is_closed_below):
        return Window(old, new)
    # A copy of each repeated line stands in for all that is left out.
    if above:
        return Window([*repeated, *old_part], [*repeated, *new_part], above - len(repeated))
    return Window([*old_part, *repeated], [*new_part, *repeated])


def _count_equal(old: Sequence[bytes], new: Sequence[bytes]) -> int:
    """How many lines are equal before the first difference."""
    count, shorter = 0, min(len(old), len(new))
    while count + _BATCH <= shorter and old[count : count + _BATCH] == new[count : count + _BATCH]:
        count += _BATCH
    while count < shorter and old[count] == new[count]:
        count += 1
    return count

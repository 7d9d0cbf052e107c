"""Diff two versions of a text against their base, and find where Git's merge of them would conflict.

This module does no I/O.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from typing import NamedTuple

from synapse_git.base.libgit2 import pygit2


class Hunk(NamedTuple):
    """One change in a diff. Line numbers count from 0.

    Attributes:
        first: the first old line that is replaced.
        after: the old line after the last one that is replaced. For an insertion, this equals ``first``.
        starts: the line at which ``text`` begins in the new version.
        text: the new lines.
    """

    first: int
    after: int
    starts: int
    text: list[bytes]

    def clashes_with(self, other: Hunk) -> bool:
        """Return true if Git would report a conflict: the hunks differ, and they overlap or are adjacent."""
        is_same = (self.first, self.after, self.text) == (other.first, other.after, other.text)
        return not is_same and self.first <= other.after and other.first <= self.after


def between(old: bytes, new: bytes) -> list[Hunk]:
    """Return the hunks that turn ``old`` into ``new``. There are none if either text is binary."""
    hunks = []
    for hunk in pygit2.Patch.create_from(old, new, context_lines=0).hunks:
        # Git counts from 1. But for an empty range it names the line before, which is already the 0-based position.
        first, starts = hunk.old_start - (hunk.old_lines > 0), hunk.new_start - (hunk.new_lines > 0)
        text = [line.raw_content for line in hunk.lines if line.origin == "+"]
        hunks.append(Hunk(first, first + hunk.old_lines, starts, text))
    return hunks


def clashes(base: bytes, ours: bytes, theirs: bytes) -> list[tuple[Hunk, Hunk]]:
    """Return each pair of our hunk and their hunk that conflict."""
    return clashing(between(base, ours), between(base, theirs))


def clashing(ours: Sequence[Hunk], theirs: Sequence[Hunk]) -> list[tuple[Hunk, Hunk]]:
    """Return the conflicting pairs, like `clashes`, for hunks that `between` has already computed."""
    return [(our, their) for our in ours for their in touching(our, theirs) if our.clashes_with(their)]


def touching(hunk: Hunk, others: Sequence[Hunk]) -> Sequence[Hunk]:
    """Select the ``others`` that overlap ``hunk`` or are adjacent to it. They must be in the order of `between`."""
    start = bisect_left(others, hunk.first, key=lambda other: other.after)
    return others[start : bisect_right(others, hunk.after, key=lambda other: other.first)]

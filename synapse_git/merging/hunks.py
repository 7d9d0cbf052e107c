"""How two versions of a text differ from their base, and where Git's merge of them would conflict. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import product
from typing import NamedTuple

from synapse_git.base.libgit2 import pygit2


class Hunk(NamedTuple):
    """Lines from ``first`` up to ``after`` became ``text``, which begins at line ``starts``; all count from 0."""

    first: int
    after: int
    starts: int
    text: list[bytes]

    def clashes_with(self, other: Hunk) -> bool:
        """Git also refuses different changes that only touch."""
        is_same = (self.first, self.after, self.text) == (other.first, other.after, other.text)
        return not is_same and self.first <= other.after and other.first <= self.after


def between(old: bytes, new: bytes) -> list[Hunk]:
    """Empty if either is binary."""
    hunks = []
    for hunk in pygit2.Patch.create_from(old, new, context_lines=0).hunks:
        # Git names the line before, where there are none.
        first, starts = hunk.old_start - (hunk.old_lines > 0), hunk.new_start - (hunk.new_lines > 0)
        text = [line.raw_content for line in hunk.lines if line.origin == "+"]
        hunks.append(Hunk(first, first + hunk.old_lines, starts, text))
    return hunks


def clashes(base: bytes, ours: bytes, theirs: bytes) -> list[tuple[Hunk, Hunk]]:
    """Each hunk of ``ours`` with each of ``theirs`` that it conflicts with."""
    return clashing(between(base, ours), between(base, theirs))


def clashing(ours: Sequence[Hunk], theirs: Sequence[Hunk]) -> list[tuple[Hunk, Hunk]]:
    """`clashes`, for hunks that are known already."""
    return [(our, their) for our, their in product(ours, theirs) if our.clashes_with(their)]

"""Diff two versions, and choose by the line owners among the places where a hunk fits. Pure."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from synapse_git.history.lines import (
    definition_diff,
    line_matching,
)
from synapse_git.history.lines.line_matching import Hunk
from synapse_git.history.lines.marked_lines import (
    Line,
)
from synapse_git.history.lines.writers import NOBODY, Writer


def placed_hunks(live: Sequence[Line], texts: Sequence[bytes], writer: Writer) -> list[Hunk]:
    """Diff a write. A hunk that fits at several places goes where it disturbs the fewest other writers."""

    def disturbed(hunk: Hunk) -> int:
        marks = {line.added_by for line in live[hunk.start : hunk.end]}
        if 0 < hunk.start == hunk.end < len(live) and live[hunk.start - 1].added_by == live[hunk.start].added_by:
            marks.add(live[hunk.start].added_by)
        return sum(not one.overlaps(writer) for one in NOBODY.union(*marks))

    old = [line.text for line in live]
    return _slid(definition_diff.hunks(old, texts), old, disturbed)


def hunks_against(head: Sequence[bytes], live: Sequence[Line]) -> list[Hunk]:
    """The hunks from ``head`` to the file. Where one fits at several places, it covers one writer's lines."""

    def misfits(hunk: Hunk) -> int:
        marks = [line.added_by for line in live[hunk.start : hunk.end]]
        return 2 * marks.count(NOBODY) + (len({*marks}) > 1)

    texts = [line.text for line in live]
    found, shift = [], 0
    for start, end, removed in _slid(definition_diff.hunks(texts, head), texts, misfits):
        found.append(Hunk(start + shift, start + shift + len(removed), texts[start:end]))
        shift += len(removed) - (end - start)
    return found


def _slid(hunks: list[Hunk], old: Sequence[bytes], cost: Callable[[Hunk], int]) -> list[Hunk]:
    """Each hunk at its cheapest place. One unchanged line stays between two hunks."""
    for index, hunk in enumerate(hunks):
        if cost(hunk):
            low = hunks[index - 1].end + 1 if index else 0
            high = hunks[index + 1].start - 1 if index + 1 < len(hunks) else len(old)
            places = list(line_matching.equivalent_hunks(hunk, old, low, high))
            whole_blocks = [place for place in places if not _starts_inside_a_block(place, old)]
            hunks[index] = min(whole_blocks or places, key=cost)
    return hunks


def _starts_inside_a_block(hunk: Hunk, old: Sequence[bytes]) -> bool:
    """Does the hunk begin with the end of the function above, because its own function ends with the same lines?"""
    texts = [text for text in hunk.new or old[hunk.start : hunk.end] if text.strip()]
    depths = [len(line_matching.indentation(text)) for text in texts]
    return bool(depths) and depths[0] > min(depths)

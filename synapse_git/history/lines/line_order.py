"""Where removed lines stand among the added ones, so that taking a change out puts its lines back in place. Pure.

A removed line stands directly before the line that is an edit of it. If there is none, a run of removed lines stands
before the run that replaces it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise, takewhile
from typing import Protocol, TypeVar

from synapse_git.history.lines.line_matching import Hunk, edited_pairs
from synapse_git.history.lines.writers import NOBODY, Writers


class Marked(Protocol):
    """A `line_owners.Line`."""

    @property
    def text(self) -> bytes: ...

    @property
    def added_by(self) -> Writers: ...

    @property
    def removed_by(self) -> Writers: ...

    @property
    def is_crossing(self) -> bool: ...


Line = TypeVar("Line", bound=Marked)


def overlap(some: Writers, others: Writers) -> bool:
    return any(writer.overlaps(other) for writer in some for other in others)


def interleaved(lines: Sequence[Line], hunks: Sequence[Hunk], writers: Writers) -> list[Line]:
    """Pair the old and new lines of the replacements that ``writers`` are about to write into with ``hunks``.

    The pairs do not matter while a writer stays within its own replacement, so most writes need no comparison.
    """
    result = list(lines)
    removed_above = 0
    for start, middle, end in _replacements(lines):
        removed_above += middle - start
        added = _of_first_writer(lines[middle:end])
        first = middle - removed_above
        after = first + len(added)
        ends = [hunk.end for hunk in hunks if hunk.start < after and hunk.end > first]
        if added and ends and (ends[-1] > after or not overlap(added[0].added_by, writers)):
            result[start : middle + len(added)] = _paired(lines[start:middle], added)
    return result


def with_shared_runs_paired(lines: Sequence[Line]) -> list[Line]:
    """Pair the old and new lines of each replacement that was recorded as one, and then found to have several writers.

    Otherwise the line that one of them has removed would come back above all the lines that the other has added.
    """
    result = list(lines)
    for start, middle, end in _replacements(lines):
        removers = {line.removed_by for line in lines[start:middle]}
        if middle < end and len(removers) > 1:
            result[start:end] = _paired(lines[start:middle], lines[middle:end])
    return result


def cuts(old: Sequence[Line], new: Sequence[bytes], below: Line | None, writers: Writers) -> Iterator[tuple[int, int]]:
    """How ``new`` goes among ``old``, whose live lines it replaces: the ends of alternating pieces of the two.

    ``below``: the line that follows ``old``.
    """
    leaving = [index for index, line in enumerate(old) if not line.removed_by]
    marks = {(line.added_by, line.removed_by) for line in old}
    # Lines of HEAD are paired later, if at all, and the writers' own lines leave no trace.
    needs_pairs = marks not in ({(NOBODY, NOBODY)}, {(writers, NOBODY)})
    pairs = edited_pairs([old[index].text for index in leaving], new) if needs_pairs else []
    done = 0
    for at_leaving, at_new in pairs:
        edited = leaving[at_leaving]
        yield done + _insertion_point(old[done:edited], old[edited], writers), at_new
        done = edited + 1
        yield done, at_new + 1
    yield done + _insertion_point(old[done:], below, writers), len(new)
    yield len(old), len(new)


def unordered(lines: Sequence[Marked]) -> Iterator[tuple[Writers, Writers]]:
    """Pairs of the adders of a line, and the removers of another line that may belong above it or below it."""
    for start, middle, end in _replacements(lines):
        removed = [line for line in lines[start:middle] if line.text.strip()]
        added = [line for line in lines[middle:end] if line.text.strip()]
        for writers in {line.removed_by for line in removed}:
            own_removed = [index for index, line in enumerate(removed) if overlap(line.removed_by, writers)]
            own_added = [index for index, line in enumerate(added) if overlap(line.added_by, writers)]
            if not own_added:
                continue
            # The other writers' lines between the first and the last line of this replacement.
            other_removed = sorted({*range(own_removed[0], len(removed))} - {*own_removed})
            other_added = sorted({*range(own_added[-1])} - {*own_added})
            if not other_removed and not other_added:
                continue
            pairs = edited_pairs([removed[at].text for at in own_removed], [added[at].text for at in own_added])
            edits = {own_removed[at_old]: own_added[at_new] for at_old, at_new in pairs}
            first_edited = min(edits) if own_added[0] in edits.values() else -1
            last_edit = edits.get(own_removed[-1], len(added))
            yield from ((writers, removed[at].removed_by) for at in other_removed if at > first_edited)
            yield from ((added[at].added_by, writers) for at in other_added if at < last_edit)


def _replacements(lines: Sequence[Marked]) -> Iterator[tuple[int, int, int]]:
    """The start and end of each run of removed lines, and the end of the added lines that follow it."""
    removed = [index for index, line in enumerate(lines) if line.removed_by]
    start = removed[0] if removed else 0
    for last, following in pairwise([*removed, len(lines) + 1]):
        if following > last + 1:
            limit = min(following, len(lines))
            yield start, last + 1, next((at for at in range(last + 1, limit) if not lines[at].added_by), limit)
            start = following


def _of_first_writer(added: Sequence[Line]) -> list[Line]:
    return [*takewhile(lambda line: overlap(line.added_by, added[0].added_by), added)]


def _paired(removed: Sequence[Line], added: Sequence[Line]) -> list[Line]:
    own = [index for index, line in enumerate(removed) if overlap(line.removed_by, added[0].added_by)]
    result: list[Line] = []
    at_removed = at_added = 0
    for at_own, edit in edited_pairs([removed[index].text for index in own], [line.text for line in added]):
        edited = own[at_own]
        cut = at_removed + _start_of_replaced(removed[at_removed:edited], removed[edited])
        result += [*removed[at_removed:cut], *added[at_added:edit], *removed[cut : edited + 1], added[edit]]
        at_removed, at_added = edited + 1, edit + 1
    return [*result, *removed[at_removed:], *added[at_added:]]


def _insertion_point(old: Sequence[Marked], below: Marked | None, writers: Writers) -> int:
    """New lines follow those that their writers remove, and do not part ``below`` from what it has replaced."""
    end = _start_of_replaced(old, below)
    leaving = [at + 1 for at in range(end) if not old[at].removed_by]
    removed_earlier = [at + 1 for at in range(end) if overlap(old[at].removed_by, writers)]
    # An added line may also stand for lines that a third writer had replaced, whose own lines are gone by now.
    point = max(leaving or removed_earlier, default=0 if below and below.added_by else end)
    parts_crossing = 0 < point < len(old) and old[point].is_crossing and old[point].removed_by
    return point + 1 if parts_crossing else point


def _start_of_replaced(above: Sequence[Marked], line: Marked | None) -> int:
    """The index from which on ``above`` has the earlier versions of ``line``."""
    start, adders = len(above), line.added_by if line else NOBODY
    while start and overlap(above[start - 1].removed_by, adders):
        start -= 1
        adders |= above[start].added_by
    return start

"""Decide where a removed line goes among the added lines around it.

The edit history keeps a file as one list that has the removed lines too (see `line_owners`). Each line records its
"writers": who added it, and who removed it. Undoing a change brings its removed lines back at their positions in that
list, so those positions matter.

Say Ana edits two adjacent lines, `a` and `b`, into `A` and `B`. A diff lists that as `-a -b +A +B`. This file calls
that a "replacement": a run of removed lines, and the added lines that follow it. Now Ben adds `x` between `A` and `B`,
and Ana's change is undone. The list `-a -b +A +x +B` gives `a b x`, which is wrong. `-a +A +x -b +B` gives `a x b`.

So a removed line goes directly before the added line that is an edit of it. This is called "pairing" the lines. If
there is no such edit, a run of removed lines goes before the run that replaces it. `_paired` does that, so read it
first. It relies on `edited_pairs`, which gives the indexes of each old line and of the new line that resembles it.
This module does no I/O.
"""

from collections.abc import Iterator, Sequence
from itertools import pairwise, takewhile
from typing import NamedTuple, Protocol

from synapse_git.history.lines.line_matching import Hunk, edited_pairs
from synapse_git.history.lines.writers import NOBODY, Writers


class Marked(Protocol):
    """The parts of a `marked_lines.Line` that this file needs. That module imports this one.

    ``added_by`` is empty for a line of HEAD. ``removed_by`` is empty for a line that is in the file now.
    """

    @property
    def text(self) -> bytes: ...

    @property
    def added_by(self) -> Writers: ...

    @property
    def removed_by(self) -> Writers: ...

    @property
    def is_crossing(self) -> bool: ...


class _Replacement(NamedTuple):
    """The indexes of a run of removed lines, and of the added lines that follow it. There may be no added lines."""

    start: int
    first_added: int
    end: int


def overlap(some: Writers, others: Writers) -> bool:
    """Return true if one of ``some`` may be the same writer as one of ``others``."""
    return any(writer.overlaps(other) for writer in some for other in others)


def interleaved[Line: Marked](lines: Sequence[Line], hunks: Sequence[Hunk], writers: Writers) -> list[Line]:
    """Pair the lines of each replacement that ``writers`` are about to change with ``hunks``. Return the new list.

    The positions in ``hunks`` count only the lines that are in the file now.

    >>> from synapse_git.history.lines.marked_lines import Line
    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("ana",))}), frozenset({Writer(("ben",))})
    >>> lines = [
    ...     Line(b"width = 1", removed_by=ana),
    ...     Line(b"height = 1", removed_by=ana),
    ...     Line(b"width = 2", added_by=ana),
    ...     Line(b"height = 2", added_by=ana),
    ... ]
    >>> insertion = Hunk(1, 1, [b"depth = 3"])
    >>> [line.text for line in interleaved(lines, [insertion], ben)]
    [b'width = 1', b'width = 2', b'height = 1', b'height = 2']

    Pairing is slow, and makes no difference while a writer stays within its own replacement. So it is skipped then:

    >>> interleaved(lines, [insertion], ana) == lines
    True
    """
    result = list(lines)
    removed_so_far = 0
    for start, first_added, end in _replacements(lines):
        removed_so_far += first_added - start
        added = _leading_lines_of_one_writer(lines[first_added:end])
        # Where the added lines are in the file itself, which lacks the removed lines.
        start_in_file = first_added - removed_so_far
        end_in_file = start_in_file + len(added)
        overlapping = [hunk for hunk in hunks if hunk.start < end_in_file and hunk.end > start_in_file]
        if not added or not overlapping:
            continue
        # Pair the lines if Ben writes inside Ana's replacement, or if Ana's own hunk also takes in lines below it.
        reaches_beyond = overlapping[-1].end > end_in_file
        if reaches_beyond or not overlap(added[0].added_by, writers):
            result[start : first_added + len(added)] = _paired(lines[start:first_added], added)
    return result


def with_shared_runs_paired[Line: Marked](lines: Sequence[Line]) -> list[Line]:
    """Pair the lines of each replacement in which different writers have removed lines. Return the new list.

    Two agents' edits of adjacent lines may be recorded as one change, and only later be told apart. Without pairing,
    undoing the lower edit would bring its old line back above the new line of the upper edit.
    """
    result = list(lines)
    for start, first_added, end in _replacements(lines):
        removed, added = lines[start:first_added], lines[first_added:end]
        removers = {line.removed_by for line in removed}
        if added and len(removers) > 1:
            result[start:end] = _paired(removed, added)
    return result


def cuts[Line: Marked](
    old: Sequence[Line], new: Sequence[bytes], below: Line | None, writers: Writers
) -> Iterator[tuple[int, int]]:
    """Say how to merge the texts ``new``, which ``writers`` have just written, into the stretch ``old`` of the list.

    The new texts replace all lines of ``old`` that are not yet removed. ``below`` is the line that follows ``old``.

    Each result ``(old_end, new_end)`` means: copy ``old`` up to ``old_end``, and then ``new`` up to ``new_end``.
    Here Ben edits both of Ana's lines, so each new text follows the line that it replaces:

    >>> from synapse_git.history.lines.marked_lines import Line
    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("ana",))}), frozenset({Writer(("ben",))})
    >>> old = [Line(b"width = 1", added_by=ana), Line(b"height = 1", added_by=ana)]
    >>> sorted(set(cuts(old, [b"width = 2", b"height = 2"], None, ben)))
    [(0, 0), (1, 1), (2, 2)]
    """
    replaced_indexes = [index for index, line in enumerate(old) if not line.removed_by]
    marks = {(line.added_by, line.removed_by) for line in old}
    # Untouched lines of HEAD need no pairing yet: `interleaved` pairs them if a later write requires it. The writers'
    # own uncommitted lines need none either, since the list drops them when the same writers replace them.
    is_all_from_head = marks == {(NOBODY, NOBODY)}
    is_all_own = marks == {(writers, NOBODY)}
    pairs = []
    if not (is_all_from_head or is_all_own):
        pairs = edited_pairs([old[index].text for index in replaced_indexes], new)

    old_done = 0
    for replaced_number, new_index in pairs:
        old_index = replaced_indexes[replaced_number]
        # First the unpaired lines above the pair, and then the pair itself.
        yield old_done + _insertion_point(old[old_done:old_index], old[old_index], writers), new_index
        old_done = old_index + 1
        yield old_done, new_index + 1
    yield old_done + _insertion_point(old[old_done:], below, writers), len(new)
    yield len(old), len(new)


def unordered(lines: Sequence[Marked]) -> Iterator[tuple[Writers, Writers]]:
    """Find the changes whose order in the file is unknown. Yield who added one line, and who removed the other.

    Below, Ana has replaced the first line with something quite different, and Ben has removed the second line. The two
    lines `print(x)` and `b = 2` were never in the file together. If only Ben's change is undone, nothing says which of
    them comes first:

    >>> from synapse_git.history.lines.marked_lines import Line
    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("ana",))}), frozenset({Writer(("ben",))})
    >>> lines = [Line(b"a = 1", removed_by=ana), Line(b"b = 2", removed_by=ben), Line(b"print(x)", added_by=ana)]
    >>> list(unordered(lines)) == [(ana, ben)]
    True
    """
    for start, first_added, end in _replacements(lines):
        removed = [line for line in lines[start:first_added] if line.text.strip()]
        added = [line for line in lines[first_added:end] if line.text.strip()]
        for writers in {line.removed_by for line in removed}:
            yield from _unordered_with(writers, removed, added)


def _unordered_with(
    writers: Writers, removed: Sequence[Marked], added: Sequence[Marked]
) -> Iterator[tuple[Writers, Writers]]:
    """Do the work of `unordered` for the change that ``writers`` have made in one replacement."""
    own_removed = [index for index, line in enumerate(removed) if overlap(line.removed_by, writers)]
    own_added = [index for index, line in enumerate(added) if overlap(line.added_by, writers)]
    if not own_added:
        return
    # Only other writers' lines that lie between the first and the last line of this change are in doubt. With Ana's
    # `-a +A`, these are Ben's `-b` in `-a -b +A`, and his `+x` in `-a +x +A`.
    others_removed = sorted(set(range(own_removed[0], len(removed))) - set(own_removed))
    others_added = sorted(set(range(own_added[-1])) - set(own_added))
    if not others_removed and not others_added:
        return

    pairs = edited_pairs([removed[index].text for index in own_removed], [added[index].text for index in own_added])
    edit_of = {own_removed[old_number]: own_added[new_number] for old_number, new_number in pairs}

    # Take `-a -b -c +C`, where Ben removed `b`, and the rest is Ana's. Her first added line is an edit of `c`, so it
    # has the place of `c`. Ben's `b` was above that place, and so is known to be above all her added lines.
    starts_with_edit = own_added[0] in edit_of.values()
    first_edited = min(edit_of) if starts_with_edit else -1
    for index in others_removed:
        if index > first_edited:
            yield writers, removed[index].removed_by

    # Likewise in `-a +A +x +y`, where Ben added `x`, and the rest is Ana's. Her last removed line has the edit `A`.
    # Ben's `x` is below that edit, and so is known to be below all her removed lines.
    last_edit = edit_of.get(own_removed[-1], len(added))
    for index in others_added:
        if index < last_edit:
            yield added[index].added_by, writers


def _replacements(lines: Sequence[Marked]) -> Iterator[_Replacement]:
    """Yield the replacements in ``lines``, from top to bottom."""
    removed_indexes = [index for index, line in enumerate(lines) if line.removed_by]
    if not removed_indexes:
        return
    start = removed_indexes[0]
    # The extra index, which is adjacent to no line, ends the last run.
    for index, next_removed in pairwise([*removed_indexes, len(lines) + 1]):
        if next_removed == index + 1:
            continue
        first_added = end = index + 1
        limit = min(next_removed, len(lines))
        while end < limit and lines[end].added_by:
            end += 1
        yield _Replacement(start, first_added, end)
        start = next_removed


def _leading_lines_of_one_writer[Line: Marked](added: Sequence[Line]) -> list[Line]:
    return [*takewhile(lambda line: overlap(line.added_by, added[0].added_by), added)]


def _paired[Line: Marked](removed: Sequence[Line], added: Sequence[Line]) -> list[Line]:
    """Merge the two halves of a replacement, so that each edited line is directly before its edit.

    So `-a -b +A +B` becomes `-a +A -b +B`. A removed line is paired only if it was removed by the writer of the first
    added line.
    """
    candidates = [index for index, line in enumerate(removed) if overlap(line.removed_by, added[0].added_by)]
    pairs = edited_pairs([removed[index].text for index in candidates], [line.text for line in added])
    result: list[Line] = []
    removed_done = added_done = 0
    for candidate_number, added_index in pairs:
        removed_index = candidates[candidate_number]
        # The edited line may itself have replaced older lines. They stay directly above it.
        versions_start = removed_done + _start_of_earlier_versions(
            removed[removed_done:removed_index], removed[removed_index]
        )
        # First the unpaired lines above the pair, and then the pair itself.
        result += removed[removed_done:versions_start]
        result += added[added_done:added_index]
        result += removed[versions_start : removed_index + 1]
        result.append(added[added_index])
        removed_done, added_done = removed_index + 1, added_index + 1
    return [*result, *removed[removed_done:], *added[added_done:]]


def _insertion_point(old: Sequence[Marked], below: Marked | None, writers: Writers) -> int:
    """Return the index in ``old`` at which to insert new lines of ``writers`` that are no edit of a particular line.

    The new lines go after the lines that ``writers`` remove. They never go between ``below``, which is the line after
    ``old``, and the earlier versions of ``below``.
    """
    end = _start_of_earlier_versions(old, below)
    being_replaced = [index for index in range(end) if not old[index].removed_by]
    removed_earlier = [index for index in range(end) if overlap(old[index].removed_by, writers)]
    if being_replaced:
        point = being_replaced[-1] + 1
    elif removed_earlier:
        point = removed_earlier[-1] + 1
    elif below and below.added_by:
        # Say Ana has replaced a line of HEAD, and Ben has replaced her line with `below`. The list may have dropped
        # her line, so nothing links HEAD's line to `below`. Inserting above all removed lines keeps the two together.
        point = 0
    else:
        point = end

    # Ana changed HEAD's `f(a)`, and Ben renamed `a` to `b` in her version. The list then has the "crossing" `f(b)`
    # directly below `f(a)`, to show his rename without her change. Do not insert between those two.
    is_before_crossing = 0 < point < len(old) and old[point].is_crossing and old[point].removed_by
    return point + 1 if is_before_crossing else point


def _start_of_earlier_versions(above: Sequence[Marked], line: Marked | None) -> int:
    """Return the index in ``above`` at which the earlier versions of ``line`` begin, or its length if there are none.

    Here Ben's `x = 3` has replaced Ana's `x = 2`, which had replaced `x = 1`. The line that Cy removed is unrelated:

    >>> from synapse_git.history.lines.marked_lines import Line
    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben, cy = (frozenset({Writer((name,))}) for name in ("ana", "ben", "cy"))
    >>> above = [Line(b"run()", removed_by=cy), Line(b"x = 1", removed_by=ana), Line(b"x = 2", ana, removed_by=ben)]
    >>> _start_of_earlier_versions(above, Line(b"x = 3", added_by=ben))
    1
    """
    start = len(above)
    adders = line.added_by if line else NOBODY
    while start and overlap(above[start - 1].removed_by, adders):
        start -= 1
        adders |= above[start].added_by
    return start

"""Find the turns that changed a given file, or wrote given lines of it, whether committed or not.

A turn is an agent's work on one prompt. Each turn's versions of the file are compared with the file as it is now, so
commits, stashes and undos in between do not matter. Start at `find`.

A "row" is the index of a line, counted from 0. ``now`` holds the file's current lines, without their layout. Functions
may raise `CheckoutError`.
"""

import glob
import math
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import closing
from functools import partial
from itertools import pairwise
from typing import NamedTuple

from synapse_git.base import files, repo_paths
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.turns.review import TurnReview, TurnSummary, entries_of
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.uncommitted.patches import Sides
from synapse_git.changes.undo.request import LineRange, UndoRequest
from synapse_git.history.lines import line_matching
from synapse_git.history.storage import turns
from synapse_git.history.storage.turns import Turn
lazy from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
lazy from synapse_git.changes.undo.follow.lineages import Lineages

# Matches the `(x)` in `(x)=>y`. Formatters add or drop these parentheses.
_SOLE_PARAMETER = re.compile(rb"\((\w+)\)(?==>)")
_MAX_COMPARED_PAIRS = 100_000


class _Edit(NamedTuple):
    """A file's lines before and after a turn. Layout is removed, so that reformatting does not count as writing."""

    turn: Turn
    old: list[bytes]
    new: list[bytes]


def find(
    work: CheckoutChanges, some: Sequence[Turn], pathspecs: Sequence[str], ranges: Sequence[LineRange] = ()
) -> list[Turn]:
    """Return the turns in ``some`` that changed the given files or lines.

    ``some`` is sorted oldest first. ``pathspecs`` must include the files of ``ranges``.
    """
    found = set[Turn]()
    specs_with_ranges = {glob.escape(lines.path) for lines in ranges}
    if whole_file_specs := [spec for spec in pathspecs if spec not in specs_with_ranges]:
        summaries = _summaries(work, some, with_earlier_names(work, whole_file_specs))
        found.update(summary.turn for summary in summaries)
    for lines in ranges:
        found.update(_writers_of_lines(work, some, lines))
    return [turn for turn in some if turn in found]


def with_earlier_names(work: CheckoutChanges, pathspecs: Sequence[str]) -> list[str]:
    """Return the pathspecs, plus the names under which turns wrote the matching files before they were renamed."""
    names = list(pathspecs)
    for own_turns in turns.by_agent(work.store).values():
        for paths in _names_of_moved_files(work, own_turns[0]):
            if matches(paths[-1], pathspecs):
                names += map(glob.escape, paths)
    return names


def _names_of_moved_files(work: CheckoutChanges, first: Turn) -> list[list[str]]:
    """Follow the renames of the files that the agent wrote from turn ``first`` on, and that are now missing.

    Return one list of names for each file, oldest name first.
    """
    entries = []
    first_ids: dict[str, int] = {}
    for stored in entries_of(work.store, first.agent, first.start, math.inf):
        if stored.worktree == work.worktree and not stored.entry.ignored:
            entries.append(stored)
            first_ids.setdefault(stored.path, stored.id)
    missing = {path: first_ids[path] for path in first_ids if not os.path.lexists(work.tree.full(path))}
    if not missing:
        return []
    chosen = ChosenTurns(work, UndoRequest(first.agent, since=first.number))
    follower = Lineages(work, FileVersions(work.store, work.tree), chosen, entries, through_commits=True)
    return [lineage.paths for lineage in follower.starting_at(missing)]


def _summaries(work: CheckoutChanges, candidates: Sequence[Turn], pathspecs: Sequence[str]) -> list[TurnSummary]:
    with closing(TurnReview(work.store, work.tree)) as review:
        summaries = review.summaries(candidates, lambda _, path: matches(path, pathspecs), counted=False)
    return [summary for summary in summaries if summary.parts]


def is_edited_by_person(work: CheckoutChanges, writers: Sequence[Turn], lines: LineRange) -> bool:
    """Return true if the user changed one of these lines after one of the turns in ``writers`` wrote it.

    A change of layout does not count.
    """
    now, edits = _current_lines_and_edits(work, writers, lines)
    # Find the requested lines that a turn wrote, and that have been edited since.
    rows = set[int]()
    for edit in edits:
        rows.update(row for row in _rows_edited_since(set(), edit, now) if lines.first <= row + 1 <= lines.last)
    for edit in edits:
        rows -= _rows_written(edit, now)
    if not rows:
        return False
    # Check whether a change by the user gave one of those lines its current text.
    versions = FileVersions(work.store, work.tree)
    for stored in work.store.entries_of(work.worktree, lines.path):
        entry = stored.entry
        # Skip older changes, agents' changes, undos and redos (`is_by_key`), and changes to a file that had only the
        # result of a merge, cherry-pick or rebase.
        if entry.at < writers[0].start or entry.writer.agents or entry.is_by_key or entry.was_by_git:
            continue
        change = versions.change(stored)
        old, new = versions.load(change.before), versions.load(change.after)
        if old and new and old.mode:
            save = _Edit(writers[0], _without_layout(old.content), _without_layout(new.content))
            if rows & _rows_written(save, now):
                return True
    return False


def _current_lines_and_edits(
    work: CheckoutChanges, candidates: Sequence[Turn], lines: LineRange
) -> tuple[list[bytes], list[_Edit]]:
    """Return the file's current lines without their layout, and the edits that the turns made to the file."""
    try:
        now = _without_layout(files.read(work.tree.full(lines.path), HISTORY_MAX_FILE_BYTES))
    except OSError as error:
        raise CheckoutError(f"{repo_paths.show(lines.path)} cannot be read: {error.strerror}") from error
    edits = []
    for summary in _summaries(work, candidates, with_earlier_names(work, [lines.path])):
        # A part is what the turn changed in one checkout. Each item of `part.sides` is a patch: the old and new version
        # of each file.
        for part in summary.parts:
            edits += [_edit(summary.turn, sides, lines.path) for sides in part.sides]
    return now, edits


def _writers_of_lines(work: CheckoutChanges, candidates: Sequence[Turn], lines: LineRange) -> set[Turn]:
    """Return the turns that wrote these lines.

    Each line is attributed to one turn: the last turn that wrote its current text, or else the last turn that wrote the
    text from which it was edited.
    """
    now, edits = _current_lines_and_edits(work, candidates, lines)
    rows = set(range(lines.first - 1, min(lines.last, max(len(now), 1))))
    # Blank lines and lone brackets often come from a formatter, so try the lines with words first.
    with_words = {row for row in rows if now and line_matching.is_significant(now[row])}
    if found := _writers_of_rows(edits, now, with_words) or _writers_of_rows(edits, now, rows - with_words):
        return found
    # No turn has written these lines. Fall back to the last turn that only wrapped them.
    for edit in reversed(edits):
        if rows & _rows_changed(edit, now):
            return {edit.turn}
    return set()


def _writers_of_rows(edits: Sequence[_Edit], now: Sequence[bytes], rows: set[int]) -> set[Turn]:
    """Attribute each row to the newest edit that explains it, trying the strongest kind of evidence first."""
    found = set()
    original = {row for _, row in line_matching.equal_pairs(edits[0].old, now)} if edits else set()
    for rows_of in (_rows_written, partial(_rows_edited_since, original), _rows_beside_deletions):
        for edit in reversed(edits):
            if rows and (explained := rows & rows_of(edit, now)):
                found.add(edit.turn)
                rows = rows - explained
    return found


def _edit(turn: Turn, sides: Sides, path: str) -> _Edit:
    """Return the turn's edit of ``path``. If the turn renamed the file, ``sides`` has it under two names."""
    pairs = [sides[name] for name in sorted(sides, key=lambda name: name != path)]
    old = next((old.content for old, _ in pairs if old.mode), b"")
    new = next((new.content for _, new in pairs if new.mode), b"")
    return _Edit(turn, _without_layout(old), _without_layout(new))


def _rows_changed(edit: _Edit, now: Sequence[bytes]) -> set[int]:
    """Return the rows of ``now`` that the edit added or changed, even if it only wrapped or joined lines."""
    kept = {row for _, row in line_matching.equal_pairs(edit.old, edit.new)}
    return {row_now for row, row_now in line_matching.equal_pairs(edit.new, now) if row not in kept}


def _rows_written(edit: _Edit, now: Sequence[bytes]) -> set[int]:
    """Return the rows of ``now`` whose words the edit wrote. Wrapping or joining lines does not count."""
    kept = {row for _, row in _same_words(edit.old, edit.new)}
    return {row_now for row, row_now in _same_words(edit.new, now) if row not in kept}


def _rows_edited_since(original: set[int], edit: _Edit, now: Sequence[bytes]) -> set[int]:
    """Return the rows of ``now`` that the edit wrote, and that somebody has edited since.

    Leave out the rows that are again as they were before the turn, and the ``original`` rows, which are as they were
    before all turns.
    """
    kept = {row for _, row in _same_words(edit.old, edit.new)}
    pairs = [*line_matching.edited_pairs(edit.new, now), *_pieces(edit.new, now)]
    edited = {row_now for row, row_now in pairs if row not in kept}
    return edited - original - {row_now for _, row_now in _same_words(edit.old, now)}


def _rows_beside_deletions(edit: _Edit, now: Sequence[bytes]) -> set[int]:
    """Return the rows of ``now`` next to lines that the edit deleted. Deleted lines have no row of their own."""
    now_by_old_row = dict(line_matching.equal_pairs(edit.old, now))
    rows = set[int]()
    for hunk in line_matching.hunks(edit.old, edit.new):
        if not hunk.new and now_by_old_row.keys().isdisjoint(range(hunk.start, hunk.end)):
            rows.update(now_by_old_row[row] for row in (hunk.start - 1, hunk.end) if row in now_by_old_row)
    return rows


def _without_layout(content: bytes | None) -> list[bytes]:
    fingerprints = map(line_matching.fingerprint, line_matching.split(content or b""))
    return [_SOLE_PARAMETER.sub(rb"\1", line) + b"\n" for line in fingerprints]


def _same_words(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """Yield ``(old row, new row)`` for the lines that are equal, or were only wrapped or joined."""
    yield from line_matching.equal_pairs(old, new)
    for old_rows, new_rows in _changed_runs(old, new):
        before, after = old[old_rows.start : old_rows.stop], new[new_rows.start : new_rows.stop]
        # A formatter may add parentheses when it wraps a line. But if a line stays one line and only its parentheses
        # differ, as when `f` becomes `f()`, that is a real edit. The loop below skips such a line.
        whole_lines = set(map(line_matching.unwrapped, before))
        origins = line_matching.rewrapped(before, after)
        for index, line in enumerate(after):
            # A lone `)` ends the wrapped line above it, and so has the same origin.
            if line.strip() == b")":
                origins.setdefault(index, origins.get(index - 1, []))
            elif line_matching.unwrapped(line) in whole_lines:
                continue
            for origin in origins.get(index, ()):
                yield old_rows[origin], new_rows[index]


def _pieces(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """Yield ``(old row, new row)`` for the lines that were both wrapped and edited.

    An old line is paired with all new rows from the one that has its start to the one that has its end.
    """
    for old_rows, new_rows in _changed_runs(old, new):
        if len(old_rows) * len(new_rows) > _MAX_COMPARED_PAIRS:
            continue
        for row in old_rows:
            first = None
            for new_row in new_rows:
                piece = new[new_row].strip()
                if line_matching.is_significant(piece) and old[row].startswith(piece):
                    first = new_row
                elif first is not None and piece and old[row].endswith(new[new_row]):
                    yield from ((row, between) for between in range(first, new_row + 1))
                    break


def _changed_runs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[range, range]]:
    """Yield the old and new rows of each changed stretch between two unchanged lines that contain words.

    A diff may pair up the wrong lone brackets, so such a line does not end a stretch.
    """
    anchors = [pair for pair in line_matching.equal_pairs(old, new) if line_matching.is_significant(old[pair[0]])]
    for (old_above, new_above), (old_end, new_end) in pairwise([(-1, -1), *anchors, (len(old), len(new))]):
        if old[old_above + 1 : old_end] != new[new_above + 1 : new_end]:
            yield range(old_above + 1, old_end), range(new_above + 1, new_end)

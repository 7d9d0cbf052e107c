"""Which turns changed a file, or wrote some of its lines, committed or not. Functions may raise `CheckoutError`.

Each turn's versions are compared with the file as it is now, so commits, stashes and undos in between do not matter.
"""

from __future__ import annotations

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
from synapse_git.changes.uncommitted.checkout_work import Work, matches
from synapse_git.changes.uncommitted.patches import Sides
from synapse_git.changes.undo.request import LineRange, UndoRequest
from synapse_git.history.lines import line_matching
from synapse_git.history.storage import turns
from synapse_git.history.storage.turns import Turn

# Formatters add or drop the brackets in `(x) => y`.
_SOLE_PARAMETER = re.compile(rb"\((\w+)\)(?==>)")
_MAX_COMPARED_PAIRS = 100_000


class _Edit(NamedTuple):
    """A file's lines before and after a turn, without their layout: a formatter writes no line."""

    turn: Turn
    old: list[bytes]
    new: list[bytes]


def find(work: Work, some: Sequence[Turn], pathspecs: Sequence[str], ranges: Sequence[LineRange] = ()) -> list[Turn]:
    """Those of ``some`` (oldest first) that changed these places. ``pathspecs`` include the files of ``ranges``."""
    found = set[Turn]()
    with_lines = {glob.escape(lines.path) for lines in ranges}
    if whole := [spec for spec in pathspecs if spec not in with_lines]:
        summaries = _summaries(work, some, with_earlier_names(work, whole))
        found.update(summary.turn for summary in summaries)
    for lines in ranges:
        found.update(_writers_of_lines(work, some, lines))
    return [turn for turn in some if turn in found]


def with_earlier_names(work: Work, pathspecs: Sequence[str]) -> list[str]:
    """A pathspec also stands for the names under which the turns wrote its files, before those were renamed."""
    names = list(pathspecs)
    for own_turns in turns.by_agent(work.store).values():
        for paths in _names_of_moved_files(work, own_turns[0]):
            if matches(paths[-1], pathspecs):
                names += map(glob.escape, paths)
    return names


def _names_of_moved_files(work: Work, first: Turn) -> list[list[str]]:
    """Follow the missing files that the agent has written from this turn on. Each has its names, oldest first."""
    entries = []
    first_ids: dict[str, int] = {}
    for stored in entries_of(work.store, first.agent, first.start, math.inf):
        if stored.worktree == work.worktree and not stored.entry.ignored:
            entries.append(stored)
            first_ids.setdefault(stored.path, stored.id)
    missing = {path: first_ids[path] for path in first_ids if not os.path.lexists(work.tree.full(path))}
    if not missing:
        return []
    from synapse_git.changes.undo.choose.turn_choice import ChosenTurns  # slow to load
    from synapse_git.changes.undo.follow.lineages import Lineages

    chosen = ChosenTurns(work, UndoRequest(first.agent, since=first.number))
    follower = Lineages(work, FileVersions(work.store, work.tree), chosen, entries, through_commits=True)
    return [lineage.paths for lineage in follower.starting_at(missing)]


def _summaries(work: Work, some: Sequence[Turn], pathspecs: Sequence[str]) -> list[TurnSummary]:
    with closing(TurnReview(work.store, work.tree)) as review:
        summaries = review.summaries(some, lambda _, path: matches(path, pathspecs), counted=False)
    return [summary for summary in summaries if summary.parts]


def is_edited_by_person(work: Work, writers: Sequence[Turn], lines: LineRange) -> bool:
    """Has the person changed one of these lines after one of ``writers`` wrote it? A new layout does not count."""
    now, edits = _present_and_edits(work, writers, lines)
    rows = set[int]()
    for edit in edits:
        rows.update(row for row in _rows_edited_since(set(), edit, now) if lines.first <= row + 1 <= lines.last)
    for edit in edits:
        rows -= _rows_written(edit, now)
    if not rows:
        return False
    versions = FileVersions(work.store, work.tree)
    for stored in work.store.entries_of(work.worktree, lines.path):
        entry = stored.entry
        if entry.at < writers[0].start or entry.writer.agents or entry.is_by_key or entry.was_by_git:
            continue
        change = versions.change(stored)
        old, new = versions.load(change.before), versions.load(change.after)
        if old and new and old.mode:
            save = _Edit(writers[0], _without_layout(old.content), _without_layout(new.content))
            if rows & _rows_written(save, now):
                return True
    return False


def _present_and_edits(work: Work, some: Sequence[Turn], lines: LineRange) -> tuple[list[bytes], list[_Edit]]:
    try:
        now = _without_layout(files.read(work.tree.full(lines.path), HISTORY_MAX_FILE_BYTES))
    except OSError as error:
        raise CheckoutError(f"{repo_paths.show(lines.path)} cannot be read: {error.strerror}") from error
    edits = []
    for summary in _summaries(work, some, with_earlier_names(work, [lines.path])):
        for part in summary.parts:
            edits += [_edit(summary.turn, sides, lines.path) for sides in part.sides]
    return now, edits


def _writers_of_lines(work: Work, some: Sequence[Turn], lines: LineRange) -> set[Turn]:
    """Each line has one turn: the last that wrote it as it is, or else the last that wrote what it was edited from."""
    now, edits = _present_and_edits(work, some, lines)
    rows = set(range(lines.first - 1, min(lines.last, max(len(now), 1))))
    # Blank lines and lone brackets are often a formatter's, so the lines with words decide.
    with_words = {row for row in rows if now and line_matching.is_significant(now[row])}
    if found := _writers_of_rows(edits, now, with_words) or _writers_of_rows(edits, now, rows - with_words):
        return found
    # A turn that has only wrapped the lines counts if none has written them.
    for edit in reversed(edits):
        if rows & _rows_changed(edit, now):
            return {edit.turn}
    return set()


def _writers_of_rows(edits: Sequence[_Edit], now: Sequence[bytes], rows: set[int]) -> set[Turn]:
    found = set()
    original = {row for _, row in line_matching.equal_pairs(edits[0].old, now)} if edits else set()
    for rows_of in (_rows_written, partial(_rows_edited_since, original), _rows_beside_deletions):
        for edit in reversed(edits):
            if rows and (explained := rows & rows_of(edit, now)):
                found.add(edit.turn)
                rows = rows - explained
    return found


def _edit(turn: Turn, sides: Sides, path: str) -> _Edit:
    """If the turn has renamed the file, the old and the new version have different names."""
    pairs = [sides[name] for name in sorted(sides, key=lambda name: name != path)]
    old = next((old.content for old, _ in pairs if old.mode), b"")
    new = next((new.content for _, new in pairs if new.mode), b"")
    return _Edit(turn, _without_layout(old), _without_layout(new))


def _rows_changed(edit: _Edit, now: Sequence[bytes]) -> set[int]:
    kept = {row for _, row in line_matching.equal_pairs(edit.old, edit.new)}
    return {present for row, present in line_matching.equal_pairs(edit.new, now) if row not in kept}


def _rows_written(edit: _Edit, now: Sequence[bytes]) -> set[int]:
    kept = {row for _, row in _same_words(edit.old, edit.new)}
    return {present for row, present in _same_words(edit.new, now) if row not in kept}


def _rows_edited_since(original: set[int], edit: _Edit, now: Sequence[bytes]) -> set[int]:
    """Not the lines that are again as before the turn, or are ``original``: as before all turns."""
    kept = {row for _, row in _same_words(edit.old, edit.new)}
    pairs = [*line_matching.edited_pairs(edit.new, now), *_pieces(edit.new, now)]
    edited = {present for row, present in pairs if row not in kept}
    return edited - original - {present for _, present in _same_words(edit.old, now)}


def _rows_beside_deletions(edit: _Edit, now: Sequence[bytes]) -> set[int]:
    """Deleted lines have no number, so their neighbours stand for them."""
    present = dict(line_matching.equal_pairs(edit.old, now))
    rows = set[int]()
    for hunk in line_matching.hunks(edit.old, edit.new):
        if not hunk.new and present.keys().isdisjoint(range(hunk.start, hunk.end)):
            rows.update(present[row] for row in (hunk.start - 1, hunk.end) if row in present)
    return rows


def _without_layout(content: bytes | None) -> list[bytes]:
    fingerprints = map(line_matching.fingerprint, line_matching.split(content or b""))
    return [_SOLE_PARAMETER.sub(rb"\1", line) + b"\n" for line in fingerprints]


def _same_words(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """Pair the rows that are equal, or were only wrapped or joined."""
    yield from line_matching.equal_pairs(old, new)
    for old_rows, new_rows in _changed_runs(old, new):
        before, after = old[old_rows.start : old_rows.stop], new[new_rows.start : new_rows.stop]
        # Within one line, other brackets are an edit: `f` has become `f()`.
        whole_lines = set(map(line_matching.unwrapped, before))
        origins = line_matching.rewrapped(before, after)
        for index, line in enumerate(after):
            if line.strip() == b")":  # it ends the wrapped line above
                origins.setdefault(index, origins.get(index - 1, []))
            elif line_matching.unwrapped(line) in whole_lines:
                continue
            for origin in origins.get(index, ()):
                yield old_rows[origin], new_rows[index]


def _pieces(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[int, int]]:
    """Pair a line that was both wrapped and edited with all rows from its first piece to its last."""
    for old_rows, new_rows in _changed_runs(old, new):
        if len(old_rows) * len(new_rows) > _MAX_COMPARED_PAIRS:
            continue
        for row in old_rows:
            first = None
            for present in new_rows:
                piece = new[present].strip()
                if line_matching.is_significant(piece) and old[row].startswith(piece):
                    first = present
                elif first is not None and piece and old[row].endswith(new[present]):
                    yield from ((row, between) for between in range(first, present + 1))
                    break


def _changed_runs(old: Sequence[bytes], new: Sequence[bytes]) -> Iterator[tuple[range, range]]:
    """The rows between equal lines with words. A diff may pair the wrong lone brackets, so those end no run."""
    anchors = [pair for pair in line_matching.equal_pairs(old, new) if line_matching.is_significant(old[pair[0]])]
    for (old_above, new_above), (old_end, new_end) in pairwise([(-1, -1), *anchors, (len(old), len(new))]):
        if old[old_above + 1 : old_end] != new[new_above + 1 : new_end]:
            yield range(old_above + 1, old_end), range(new_above + 1, new_end)

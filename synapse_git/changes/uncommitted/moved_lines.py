"""Recognise the committed lines that one writer has moved, and that another has replaced or deleted. Pure.

On record they look like a writer's new lines that were rewritten, which must not be committed. But a pure move needs
them. They are looked up at each reading: once the deletion is committed, the move must not bring the line back.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from synapse_git.history.lines import equal_blocks, line_owners, line_touch_ups
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Ownership


def removed_from_head(ownership: Ownership) -> list[Line]:
    """List the lines of HEAD that a text file has lost, without reading the file."""
    removed = []
    for run in ownership.runs or ():
        if run.removed_by and not run.added_by:
            removed += line_owners.marked_like(Line(b"", NOBODY, run.removed_by), run.texts)
    return removed


def marked(lines: list[Line], other_files: Callable[[], Sequence[Sequence[Line]]]) -> list[Line]:
    """Set `Line.is_moved`. ``other_files``: gives the lines of HEAD that each other file has lost."""
    possible_movers = {line.added_by for line in lines if line.added_by and line.removed_by}
    if not possible_movers:
        return lines
    result = list(lines)
    for movers in possible_movers:
        moved = list(_moved_and_removed(lines, movers, other_files()))
        moved += _carried(lines, movers, other_files())
        for index in (*moved, *_imports_for(moved, lines, movers)):
            result[index] = lines[index]._replace(is_moved=True)
    return result


def _moved_and_removed(lines: Sequence[Line], movers: Writers, other_files: Sequence[Sequence[Line]]) -> Iterator[int]:
    pasted = [index for index, line in enumerate(lines) if overlap(line.added_by, movers)]
    removed_code = {fingerprint(lines[index].text) for index in pasted if lines[index].removed_by}
    cut_here = _cut_by(movers, lines)
    cuts = [[lines[index].text for index in cut_here]]
    for file in other_files:
        texts = [file[index].text for index in _cut_by(movers, file)]
        if not removed_code.isdisjoint(map(fingerprint, texts)):
            cuts.append(texts)
    pasted_texts = [lines[index].first_text for index in pasted]
    pairs = equal_blocks.pair_lines(cuts, [pasted_texts], equal_blocks.MIN_LINES_IN_ONE_CHANGE)
    for source, target in pairs.items():
        index = pasted[target.row]
        if not lines[index].removed_by:
            continue
        is_only_reformatted = source.run == 0 and _are_in_one_hunk(lines, cut_here[source.row], index)
        if not is_only_reformatted:
            yield index


def _carried(lines: Sequence[Line], movers: Writers, other_files: Sequence[Sequence[Line]]) -> Iterator[int]:
    """Find the removed lines whose move is on record, however short: at the old place, both have removed them."""
    removers = {}
    for file in (lines, *other_files):
        for line in file:
            if len(line.removed_by) > 1 and not line.added_by and overlap(line.removed_by, movers):
                removers[fingerprint(line.text)] = line.removed_by
    for index, line in enumerate(lines):
        is_removed_by_another = line.added_by == movers and line.removed_by and not overlap(line.removed_by, movers)
        if is_removed_by_another and overlap(line.removed_by, removers.get(fingerprint(line.text), NOBODY)):
            yield index


def _imports_for(moved: Sequence[int], lines: Sequence[Line], movers: Writers) -> Iterator[int]:
    """Find the imports that came with the ``moved`` lines, and were removed along with their last use."""
    if not moved:
        return
    needed = line_touch_ups.names_in(b" ".join(lines[index].text for index in moved))
    needed -= line_touch_ups.names_in(b" ".join(line_owners.current(lines)))
    for index, line in enumerate(lines):
        if line.removed_by and overlap(line.added_by, movers):
            names = line_touch_ups.names_in(line.text)
            is_entry_of_a_list = len(names) == 1
            if names & needed and (is_entry_of_a_list or equal_blocks.is_import(line.text)):
                yield index


def _cut_by(movers: Writers, lines: Sequence[Line]) -> list[int]:
    return [index for index, line in enumerate(lines) if not line.added_by and overlap(line.removed_by, movers)]


def _are_in_one_hunk(lines: Sequence[Line], first: int, second: int) -> bool:
    return all(map(line_owners.is_changed, lines[min(first, second) : max(first, second)]))

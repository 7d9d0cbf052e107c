"""Recognise committed lines that one writer has moved, and that another has then replaced or deleted.

Say Ana moves a committed function, and Ben deletes one of its lines at the new place. In the edit history, that line
looks like a new line of Ana's that Ben rejected, and such a line must not be committed. But a commit of Ana's move
alone needs the line. `marked` sets `Line.is_moved` on such lines.

The mark is computed on every read and never stored. Once Ben's deletion is committed, Ana's move must not bring the
line back.

``lines`` always includes the removed lines, and says who added and who removed each line. This module does no I/O.
"""

from collections.abc import Callable, Iterator, Sequence

from synapse_git.history.lines import line_owners, line_touch_ups
from synapse_git.history.lines.line_matching import fingerprint
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Writers
from synapse_git.history.storage.file_owners import Ownership
lazy from synapse_git.history.lines import equal_blocks


def removed_from_head(ownership: Ownership) -> list[Line]:
    """List the lines of HEAD that were removed from a text file, without reading the file."""
    removed = []
    for run in ownership.runs or ():
        if run.removed_by and not run.added_by:
            removed += line_owners.marked_like(Line(b"", NOBODY, run.removed_by), run.texts)
    return removed


def marked(lines: list[Line], other_files: Callable[[], Sequence[Sequence[Line]]]) -> list[Line]:
    """Return ``lines`` with `Line.is_moved` set on the moved lines that another writer has removed.

    ``other_files`` returns, for each other changed file, the lines of HEAD that were removed from it.
    """
    possible_movers = {line.added_by for line in lines if line.added_by and line.removed_by}
    if not possible_movers:
        return lines
    result = list(lines)
    for movers in possible_movers:
        moved = list(_moved_and_removed(lines, movers, other_files()))
        moved += _recorded_as_moved(lines, movers, other_files())
        for index in (*moved, *_imports_for(moved, lines, movers)):
            result[index] = lines[index]._replace(is_moved=True)
    return result


def removed_at_source(lines: Sequence[Line], moved: Sequence[Line], movers: Writers) -> list[Line]:
    """Return ``lines``. A line that ``movers`` cut here also counts as removed by whoever removed it at its new place.

    ``moved`` has the lines of the files that may be that place, as `marked` returns them.
    """
    cut, pasted = _cut_by(movers, lines), [line for line in moved if overlap(line.added_by, movers)]
    cut_texts, pasted_texts = [lines[index].text for index in cut], [line.first_text for line in pasted]
    pairs = equal_blocks.pair_lines([cut_texts], [pasted_texts], equal_blocks.MIN_LINES_IN_ONE_CHANGE)
    removers = {cut[old.row]: pasted[new.row].removed_by for old, new in pairs.items() if pasted[new.row].is_moved}
    return [line._replace(removed_by=line.removed_by | removers.get(at, NOBODY)) for at, line in enumerate(lines)]


def _moved_and_removed(lines: Sequence[Line], movers: Writers, other_files: Sequence[Sequence[Line]]) -> Iterator[int]:
    """Yield the indexes of the removed lines within blocks that ``movers`` cut elsewhere and pasted here."""
    pasted = [index for index, line in enumerate(lines) if overlap(line.added_by, movers)]
    removed_code = {fingerprint(lines[index].text) for index in pasted if lines[index].removed_by}
    cut_here = _cut_by(movers, lines)
    cuts = [[lines[index].text for index in cut_here]]
    for file in other_files:
        texts = [file[index].text for index in _cut_by(movers, file)]
        if not removed_code.isdisjoint(map(fingerprint, texts)):
            cuts.append(texts)
    # `first_text` is a line's text before any rename or reformatting by another writer.
    pasted_texts = [lines[index].first_text for index in pasted]
    pairs = equal_blocks.pair_lines(cuts, [pasted_texts], equal_blocks.MIN_LINES_IN_ONE_CHANGE)
    for source, target in pairs.items():
        index = pasted[target.row]
        if not lines[index].removed_by:
            continue
        # ``source.run`` is 0 if the line was cut from this file. A cut and a paste within one hunk are not a move.
        is_only_reformatted = source.run == 0 and _are_in_one_hunk(lines, cut_here[source.row], index)
        if not is_only_reformatted:
            yield index


def _recorded_as_moved(lines: Sequence[Line], movers: Writers, other_files: Sequence[Sequence[Line]]) -> Iterator[int]:
    """Yield the indexes of the removed lines whose move the history has recorded, however short the moved block is.

    The sign of such a move is that the line at the old place counts as removed by both the mover and the other writer.
    """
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
    """Yield the indexes of the imports that came with the ``moved`` lines, and were removed with their last use."""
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

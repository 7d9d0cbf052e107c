"""Moves of committed code, and the other writers' changes that they have carried along. Pure.

The history has such a move as a removal and an addition that are not related.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.work import separation
from synapse_git.history.lines import line_matching, line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Chosen, Writers

# One equal line in two places may be chance.
_MIN_MOVED_LINES = 2


class Block(NamedTuple):
    """A run of changed lines, from the index ``start`` on."""

    path: str
    start: int
    lines: Sequence[Line]


class Move(NamedTuple):
    """``code``: the fingerprints of the lines that have left ``source`` and are in ``destination``."""

    movers: Writers
    source: Block
    destination: Block
    code: frozenset[bytes]

    def edits(self) -> Writers:
        """The others who had edited a line of the code. The old text is at the source, the new at the destination."""
        old = [line for line in self.source.lines if not line.added_by and self._is_foreign(line.removed_by)]
        new = [line for line in self.destination.lines if not line.removed_by and self._is_foreign(line.added_by)]
        editors = NOBODY
        for at_old, at_new in line_matching.edited_pairs([line.text for line in old], [line.text for line in new]):
            if overlap(old[at_old].removed_by, new[at_new].added_by):
                editors |= new[at_new].added_by
        return editors

    def removals(self) -> Writers:
        """The others whose removed lines would stay behind at the source without their changes."""
        inner = self._between_moved([line for line in self.source.lines if not line.added_by])
        return self.edits().union(*(line.removed_by for line in inner if self._is_foreign(line.removed_by)))

    def additions(self) -> Writers:
        """The others whose added lines would stand alone at the destination without the move."""
        inner = self._between_moved([line for line in self.destination.lines if not line.removed_by])
        return self.edits().union(*(line.added_by for line in inner if self._is_foreign(line.added_by)))

    def _between_moved(self, lines: Sequence[Line]) -> list[Line]:
        moved = []
        for index, line in enumerate(lines):
            if overlap(line.added_by | line.removed_by, self.movers) and fingerprint(line.text) in self.code:
                moved.append(index)
        if not moved:
            return []
        return [line for line in lines[moved[0] : moved[-1]] if is_significant(line.text)]

    def _is_foreign(self, owners: Writers) -> bool:
        return bool(owners) and not overlap(owners, self.movers)


def shared_moves(files: Mapping[str, Sequence[Line]]) -> Iterator[Move]:
    """The moves that have a change of another writer at one of their ends. ``files``: the lines, by path."""
    blocks = []
    for path, lines in files.items():
        blocks += [Block(path, span.start, lines[span.start : span.stop]) for span in separation.blocks(lines)]
    is_shared = [len(line_owners.owners(block.lines)) > 1 for block in blocks]
    if not any(is_shared):
        return
    arrivals = defaultdict[tuple[Writers, bytes], set[int]](set)
    for number, block in enumerate(blocks):
        for line in block.lines:
            if line.added_by and is_significant(line.text):
                arrivals[line.added_by, fingerprint(line.text)].add(number)
    for number, source in enumerate(blocks):
        for movers, cut in _removed_code(source).items():
            counts = Counter(found for text in cut for found in arrivals.get((movers, text), ()))
            if not counts:
                continue
            ((best, count),) = counts.most_common(1)
            is_move = count > counts[number] and count >= _MIN_MOVED_LINES and 2 * count >= len(cut)
            if is_move and (is_shared[number] or is_shared[best]):
                code = frozenset(text for text in cut if best in arrivals.get((movers, text), ()))
                yield Move(movers, source, blocks[best], code)


def joined_files(files: Mapping[str, Sequence[Line]], chosen: Chosen) -> dict[str, Writers]:
    """By path, the other writers whose changes there can only be committed together with those of the chosen ones.

    That is so where one has rewritten a line of the other, and at both ends of a move of code that the other edited.
    """
    together: list[tuple[str, Writers]] = []
    for path, recorded in files.items():
        lines = separation.as_committed(recorded, lambda _: True)
        for span in separation.blocks(lines):
            rewritten = separation.rewritten(lines[span.start : span.stop])
            together += [(path, line.added_by | line.removed_by) for line in rewritten]
    for move in shared_moves(files):
        if editors := move.edits():
            together += [(end.path, move.movers | editors) for end in (move.source, move.destination)]
    joined: dict[str, Writers] = {}
    for path, writers in together:
        others = frozenset(writer for writer in writers if not chosen(writer))
        if others and others != writers:
            joined[path] = joined.get(path, NOBODY) | others
    return joined


def _removed_code(block: Block) -> dict[Writers, set[bytes]]:
    """The fingerprints of the significant lines of HEAD that each writer has removed."""
    removed = defaultdict[Writers, set[bytes]](set)
    for line in block.lines:
        if not line.added_by and is_significant(line.text):
            removed[line.removed_by].add(fingerprint(line.text))
    return removed

"""Moves of committed code, and the other writers' changes that they have carried along. Pure.

The history has such a move as a removal and an addition that are not related.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.uncommitted import separation
from synapse_git.history.lines import extensions, import_owners, line_matching, line_owners
from synapse_git.history.lines.equal_blocks import code_of
from synapse_git.history.lines.line_matching import indentation, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Chosen, Writer, Writers

# One equal line in two places may be chance.
_MIN_MOVED_LINES = 2


class Block(NamedTuple):
    """A run of changed lines, from the index ``start`` on."""

    path: str
    start: int
    lines: Sequence[Line]


class _Edit(NamedTuple):
    """Others have replaced the source's line ``original`` by the one ``at`` this index of the destination's file."""

    original: Line
    at: int
    writers: Writers


class MovedBlock(NamedTuple):
    """A block of HEAD that ``movers`` have taken to another place.

    ``code``: the fingerprints of the lines that have left ``source`` and are in ``destination``.
    ``carried``: those of the lines that have moved, here or elsewhere, although others have removed them.
    """

    movers: Writers
    source: Block
    destination: Block
    code: frozenset[bytes]
    carried: frozenset[bytes]

    def edits(self) -> Writers:
        """The others who had edited a line of the code. The old text is at the source, the new at the destination."""
        return NOBODY.union(*(edit.writers for edit in self._edits()))

    def removals(self) -> Writers:
        """The others whose removed lines would stay behind at the source without their changes."""
        behind = [line for line in self.source.lines if not line.added_by and not self._is_carried(line)]
        removers = NOBODY.union(*(edit.writers for edit in self._edits() if not self._is_carried(edit.original)))
        for index in self._inside(behind):
            removers |= self._others(behind[index].removed_by)
        return removers

    def inner_changes(self) -> dict[int, Writers]:
        """Find the others' changes that need the move. Returns their writers, by index in the destination's file."""
        # Such a deletion was made before the move, and so can be committed at the old place.
        removed_at_source = {code_of(line.first_text) for line in self.source.lines if self._is_carried(line)}
        changes = {edit.at: edit.writers for edit in self._edits()}
        for index in self._inside(self.destination.lines):
            line = self.destination.lines[index]
            if not line.removed_by and self._is_foreign(line.added_by):
                changes[self.destination.start + index] = line.added_by
            elif line.is_moved and code_of(line.first_text) not in removed_at_source:
                changes[self.destination.start + index] = line.removed_by
        return changes

    def is_pure(self, stays: Callable[[Writers], bool]) -> bool:
        """Do the changes that stay have the moved code as HEAD has it, and all that was added around it?"""
        inside = set(self._inside(self.destination.lines))
        # `in` consumes this iterator, so the lines must come in their committed order.
        committed = (code_of(line.text) for line in self.source.lines if not line.added_by)
        for index, line in enumerate(self.destination.lines):
            if not is_significant(line.text):
                continue
            if index in inside:
                is_in_result = stays(line.added_by) and not stays(line.removed_by)
                is_moved = overlap(line.added_by, self.movers) and code_of(line.first_text) in self.code
                if is_in_result != is_moved:
                    return False
                if is_moved and code_of(line.first_text) not in committed:
                    return False
            elif not stays(line.removed_by or line.added_by):
                return False
        return True

    def _edits(self) -> Iterator[_Edit]:
        old = [line for line in self.source.lines if not line.added_by and self._others(line.removed_by)]
        new = []
        for index, line in enumerate(self.destination.lines, self.destination.start):
            if not line.removed_by and self._is_foreign(line.added_by) and is_significant(line.text):
                new.append((index, line))
        for at_old, at_new in line_matching.edited_pairs([line.text for line in old], [line.text for _, line in new]):
            index, line = new[at_new]
            if overlap(old[at_old].removed_by, line.added_by):
                yield _Edit(old[at_old], index, line.added_by)

    def _inside(self, lines: Sequence[Line]) -> list[int]:
        """List the indexes of the significant lines among the moved ones, and of those nested in their last block."""
        moved = []
        for index, line in enumerate(lines):
            if overlap(line.added_by | line.removed_by, self.movers) and code_of(line.first_text) in self.code:
                moved.append(index)
        if not moved:
            return []
        depth = min(len(indentation(lines[index].text)) for index in moved)
        inside = []
        for index, line in enumerate(lines[moved[0] :], moved[0]):
            if not is_significant(line.text):
                continue
            if index > moved[-1] and len(indentation(line.text)) <= depth:
                break
            inside.append(index)
        return inside

    def _is_carried(self, line: Line) -> bool:
        is_removed_by_both = overlap(line.removed_by, self.movers) and bool(self._others(line.removed_by))
        return is_removed_by_both and code_of(line.first_text) in self.carried

    def _others(self, owners: Writers) -> Writers:
        return frozenset(owner for owner in owners if not any(map(owner.overlaps, self.movers)))

    def _is_foreign(self, owners: Writers) -> bool:
        return bool(owners) and not overlap(owners, self.movers)


def shared_moves(files: Mapping[str, Sequence[Line]]) -> Iterator[MovedBlock]:
    """The moves that have a change of another writer at one of their ends. ``files``: the lines, by path."""
    blocks = []
    for path, lines in files.items():
        blocks += [Block(path, span.start, lines[span.start : span.stop]) for span in separation.blocks(lines)]
    is_shared = [len(line_owners.owners(block.lines)) > 1 for block in blocks]
    if not any(is_shared):
        return
    arrivals = _Arrivals(blocks)
    for number, source in enumerate(blocks):
        for mover, cut in arrivals.removed_code(source).items():
            for found, code in arrivals.destinations(mover, cut, number).items():
                if is_shared[number] or is_shared[found]:
                    yield MovedBlock(frozenset({mover}), source, blocks[found], code, frozenset(arrivals.carriers))


class _Arrivals:
    """An index of the added lines. ``carriers``: by fingerprint, who has moved a line that another has removed."""

    def __init__(self, blocks: Sequence[Block]) -> None:
        self.carriers: dict[bytes, Writers] = {}
        self._block_numbers = defaultdict[tuple[str, bytes], set[int]](set)
        self._carried_to = defaultdict[int, set[bytes]](set)
        for number, block in enumerate(blocks):
            for line in block.lines:
                code = code_of(line.first_text)
                for adder in line.added_by:
                    self._block_numbers[_identity(adder), code].add(number)
                if line.is_moved:
                    self._carried_to[number].add(code)
                    self.carriers[code] = self.carriers.get(code, NOBODY) | line.added_by

    def removed_code(self, block: Block) -> dict[Writer, set[bytes]]:
        """Collect the fingerprints of the significant lines of HEAD that each writer has removed."""
        removed = defaultdict[Writer, set[bytes]](set)
        writers: dict[str, Writer] = {}
        for line in block.lines:
            if line.added_by or not is_significant(line.text):
                continue
            code = code_of(line.first_text)
            # Whoever had reformatted a line before it moved has removed and added it too, but is no mover.
            carriers = self.carriers.get(code, NOBODY)
            movers = [remover for remover in line.removed_by if any(map(remover.overlaps, carriers))]
            for remover in movers or line.removed_by:
                removed[writers.setdefault(_identity(remover), remover)].add(code)
        return removed

    def destinations(self, mover: Writer, cut: set[bytes], source: int) -> dict[int, frozenset[bytes]]:
        """Find the blocks over which the code ``cut`` from the block ``source`` is spread, with each one's share."""
        found = defaultdict[int, set[bytes]](set)
        for code in cut:
            for number in self._block_numbers.get((_identity(mover), code), ()):
                found[number].add(code)
        stayed = found.pop(source, set())
        shares = {}
        moved: set[bytes] = set()
        for number in sorted(found, key=lambda number: (-len(found[number]), number)):
            share = found[number] - moved
            is_no_chance = len(share) >= _MIN_MOVED_LINES or not share.isdisjoint(self._carried_to[number])
            if is_no_chance and len(found[number]) > len(stayed):
                shares[number] = frozenset(found[number])
                moved |= found[number]
        return shares if 2 * len(moved) >= len(cut) else {}


def _identity(writer: Writer) -> str:
    """Name a writer however sure we are of it. A script may be sure for one file, and only probable for another."""
    return "" if writer.how == "git" else writer.name


def joined_files(files: Mapping[str, Sequence[Line]], chosen: Chosen) -> dict[str, Writers]:
    """By path, the other writers whose changes there can only be committed together with those of the chosen ones.

    That is so where one has corrected a line of the other, and at both ends of a move of code that the other edited.
    """
    together: list[tuple[str, Writers]] = []
    for path, recorded in files.items():
        lines = separation.as_committed(recorded, lambda _: True)
        extended = {lines[index] for index in import_owners.built_on(lines) | extensions.committable(lines)}
        for span in separation.blocks(lines):
            rewritten = separation.rewritten(lines[span.start : span.stop]) - extended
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

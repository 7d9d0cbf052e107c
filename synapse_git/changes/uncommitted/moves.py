"""Find moves of committed code, and the other writers' changes that are entangled with those moves.

Say Ben edits a function, and Ana moves it to another file. The edit history has the move only as a removal and an
unrelated addition. `shared_moves` pairs the two, so that callers can tell whether Ana's and Ben's changes can be
committed separately.

The lines of a file include its removed lines, and say who added and who removed each. A line's "code" or "fingerprint"
is the part of its text that survives a move (see `code_of`). A "significant" line is one that contains a word. A line
is "carried" if it was moved and another writer has also removed it. This module does no I/O.
"""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.uncommitted import separation
from synapse_git.history.lines import extensions, import_owners, line_matching, line_owners
from synapse_git.history.lines.line_matching import indentation, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import NOBODY, Chosen, Writer, Writers
lazy from synapse_git.history.lines.equal_blocks import code_of

# A move needs this many equal lines, because a single line may be in two places by chance.
_MIN_MOVED_LINES = 2


class Block(NamedTuple):
    """A run of changed lines in the file ``path``. ``start`` is the index of its first line."""

    path: str
    start: int
    lines: Sequence[Line]


class _Edit(NamedTuple):
    """Another writer's edit of a line in moved code.

    Attributes:
        original: HEAD's line, at the source of the move.
        at: the index of the edited line in the destination's file.
        writers: who made the edit.
    """

    original: Line
    at: int
    writers: Writers


class MovedBlock(NamedTuple):
    """A block of committed code that ``movers`` have moved to another place.

    Attributes:
        code: the fingerprints of the lines that have left ``source`` and are now in ``destination``.
        carried: the fingerprints of all carried lines, in this move or any other.
    """

    movers: Writers
    source: Block
    destination: Block
    code: frozenset[bytes]
    carried: frozenset[bytes]

    def edits(self) -> Writers:
        """Return the other writers who edited a line of the moved code.

        The old text of such a line is at the source, and the new text is at the destination.
        """
        return NOBODY.union(*(edit.writers for edit in self._edits()))

    def removals(self) -> Writers:
        """Return the other writers who removed lines from the moved code that the move did not carry.

        Without those writers' changes, the removed lines would stay behind at the source.
        """
        left_behind = [line for line in self.source.lines if not line.added_by and not self._is_carried(line)]
        removers = NOBODY.union(*(edit.writers for edit in self._edits() if not self._is_carried(edit.original)))
        for index in self._inside(left_behind):
            removers |= self._others(left_behind[index].removed_by)
        return removers

    def inner_changes(self) -> dict[int, Writers]:
        """Find the other writers' changes that depend on the move.

        Return the writers of each, by line index in the destination's file.
        """
        # These lines were deleted before the move. Their deletion can be committed at the old place, without the move.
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
        """Return true if the kept changes reproduce the moved code exactly as HEAD has it.

        All changes around the moved code in the destination block must be kept too. ``stays`` returns true for the
        writers of a change that is kept.
        """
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
        """Return the indexes of the significant lines that lie within the moved code.

        That range runs from the first moved line to the last, and on through the following lines that are indented more
        deeply than the outermost moved line.
        """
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
    """Yield the moves that have another writer's change at their source or their destination.

    ``files`` has the lines of each changed file, by path.
    """
    blocks = []
    for path, lines in files.items():
        blocks += [Block(path, span.start, lines[span.start : span.stop]) for span in separation.blocks(lines)]
    is_shared = [len(line_owners.owners(block.lines)) > 1 for block in blocks]
    if not any(is_shared):
        return
    added_lines = _AddedLines(blocks)
    for number, source in enumerate(blocks):
        for mover, cut in added_lines.removed_code(source).items():
            for destination, code in added_lines.destinations(mover, cut, number).items():
                if is_shared[number] or is_shared[destination]:
                    yield MovedBlock(
                        frozenset({mover}), source, blocks[destination], code, frozenset(added_lines.carriers)
                    )


class _AddedLines:
    """An index of the added lines, for finding where removed code has gone.

    ``carriers`` has the writers who moved each carried line, by fingerprint.
    """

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
            # A writer who reformatted a line before it was moved has also removed and added that line, but did not move
            # it. So if the line's mover is known, only that writer counts.
            carriers = self.carriers.get(code, NOBODY)
            movers = [remover for remover in line.removed_by if any(map(remover.overlaps, carriers))]
            for remover in movers or line.removed_by:
                removed[writers.setdefault(_identity(remover), remover)].add(code)
        return removed

    def destinations(self, mover: Writer, cut: set[bytes], source: int) -> dict[int, frozenset[bytes]]:
        """Find the blocks into which ``mover`` pasted the code ``cut`` from the block number ``source``.

        Return the fingerprints that each block received, by block number. The result is empty if those blocks together
        have less than half of the cut code.
        """
        code_by_block = defaultdict[int, set[bytes]](set)
        for code in cut:
            for number in self._block_numbers.get((_identity(mover), code), ()):
                code_by_block[number].add(code)
        still_at_source = code_by_block.pop(source, set())
        destinations = {}
        moved: set[bytes] = set()
        for number in sorted(code_by_block, key=lambda number: (-len(code_by_block[number]), number)):
            new_code = code_by_block[number] - moved
            is_enough_evidence = len(new_code) >= _MIN_MOVED_LINES or not new_code.isdisjoint(self._carried_to[number])
            if is_enough_evidence and len(code_by_block[number]) > len(still_at_source):
                destinations[number] = frozenset(code_by_block[number])
                moved |= code_by_block[number]
        return destinations if 2 * len(moved) >= len(cut) else {}


def _identity(writer: Writer) -> str:
    """Return a name for the writer that does not depend on how certain the attribution is.

    One script can be the certain writer of one file, and only the probable writer of another.
    """
    return "" if writer.how == "git" else writer.name


def joined_files(files: Mapping[str, Sequence[Line]], chosen: Chosen) -> dict[str, Writers]:
    """Return the other writers whose changes can only be committed together with the chosen writers', by path.

    This happens where one writer has rewritten another's uncommitted line. It also happens at both ends of a move, if
    another writer edited the moved code.
    """
    together: list[tuple[str, Writers]] = []
    for path, recorded in files.items():
        lines = separation.as_committed(recorded, lambda _: True)
        # A rewrite needs no joint commit if it only changes the rewriter's own names in an import, or keeps all earlier
        # writers' changes to the line.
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

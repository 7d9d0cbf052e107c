"""Check whether adjacent changes can be separated, when one stays and the other is left out.

If Ana adds an `if` and Ben adds a line inside it, his line cannot be committed without hers. If each adds a function,
one below the other, the changes are independent.

A `Cut` has three versions of a file: ``base`` without any changes, ``whole`` with all of them, and ``result`` with only
the changes that stay. An "index" is a position among the lines of all versions, and a "row" is a position in one
version. A line's "anchor" is the line that opens the construct around it, or that it continues or decorates. A
"significant" line is neither blank nor a lone bracket. This module does no I/O.
"""

from collections.abc import Iterable, Iterator, Sequence

from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.changes.uncommitted import separation
from synapse_git.history.lines import line_matching, line_order
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import Writers
from synapse_git.languages.plain_text import PlainText
from synapse_git.languages.source import Anchor, Source

_COMMENTS = (b"#", b"//", b"/*", b"*")
_REWRITE = "one change rewrites the other"
_TOUCH = "both changes are in the same statement, block or section"


def find_dependencies(cut: Cut) -> Iterator[tuple[range, Dependency]]:
    """Yield (indexes of the run, dependency) for each run of changed lines that cannot be separated."""
    units = None
    for block in separation.blocks(cut.lines):
        kept, left_out = cut.sides(block)
        if not (kept and left_out):
            continue
        lines = cut.lines[block.start : block.stop]
        if writers := _first_separated_pair(cut, _rewrites(lines)):
            yield block, Dependency(cut.path, cut.line_number(block.start), "rewrite", *writers, _REWRITE)
            continue
        units = units or _Units(cut)
        # If a line lies in the middle of another writer's rewrite, its position in the old text is unknown.
        if _first_separated_pair(cut, _unordered(lines)) or not units.are_whole(block):
            yield block, Dependency(cut.path, cut.line_number(block.start), "touch", kept, left_out, _TOUCH)


def _rewrites(lines: Sequence[Line]) -> Iterator[tuple[Writers, Writers]]:
    """Yield (rewriter, original writer) for each uncommitted line that somebody has rewritten."""
    replaced = separation.rewritten(lines)
    for above, line in zip([None, *lines], lines, strict=False):
        # Deleting an uncommitted line counts as a rewrite if that line was an edit of an older line. Leaving out the
        # edit would bring back the older text.
        is_edit = above is not None and overlap(above.removed_by, line.added_by)
        if line.added_by and line.removed_by and is_significant(line.text) and (line in replaced or is_edit):
            yield line.removed_by, line.added_by


def _without_crossings(lines: Sequence[Line]) -> list[Line]:
    """Return ``lines`` without each replaced "crossing" and the line of HEAD above it.

    A crossing is a line that was never in the file. If Ana edits a line of HEAD, and Ben makes a rename or a
    reformatting in her version, the crossing is HEAD's line with Ben's change. The position of both lines is known,
    directly above their replacement.
    """
    result: list[Line] = []
    for line in lines:
        if line.is_crossing and line.removed_by and result:
            result.pop()
        else:
            result.append(line)
    return result


def _edited_places(lines: Sequence[Line]) -> Iterator[Sequence[int]]:
    """Yield the indexes of each run of changed lines. Moved lines split a run, as unchanged lines would."""
    for block in separation.blocks(lines):
        movers = {lines[index].added_by for index in block if lines[index].is_moved}
        place: list[int] = []
        for index in block:
            place.append(index)
            if lines[index].added_by in movers and not lines[index].removed_by:
                yield place
                place = []
        yield place


def _unordered(lines: Sequence[Line]) -> Iterator[tuple[Writers, Writers]]:
    """Yield (who added a line, who removed another line) for the pairs of lines whose order is unknown."""
    for place in _edited_places(lines):
        yield from line_order.unordered(_without_crossings([lines[index] for index in place]))


def _first_separated_pair(cut: Cut, pairs: Iterable[tuple[Writers, Writers]]) -> tuple[Writers, Writers] | None:
    """Return the first pair in which the first writers' changes stay and the second writers' are left out."""
    return next(((first, second) for first, second in pairs if cut.stays(first) and not cut.stays(second)), None)


class _Units:
    """A check that changes are complete syntactic units, such as whole statements.

    They are complete if each line of the result has the same `Anchor` as in the version that the line comes from.
    """

    def __init__(self, cut: Cut) -> None:
        self._cut = cut
        versions = cut.base, cut.result, cut.whole
        has_parser = all(version.source.is_valid or not version.path for version in versions)
        self._sources: dict[int, Source] = {}
        for version in versions:
            plain = PlainText(version.path or cut.path, version.content)
            self._sources[id(version)] = version.source if has_parser and version.path else plain
        self._originals = self._find_originals()

    def are_whole(self, block: range) -> bool:
        """Return true if the lines in and next to this run of changed lines keep their context in the result."""
        cut = self._cut
        for index in (*block, *self._neighbours(block)):
            if index not in cut.result.rows:
                continue
            origins = [version for version in (cut.base, cut.whole) if index in version.rows]
            expected = [self._anchor(version, index) for version in origins]
            anchor = self._anchor(cut.result, index)
            if expected and anchor and not any(map(anchor.fits, expected)):
                return False
        return not any(self._loses_sibling(index) or self._is_at_a_split(index, block) for index in block)

    def _is_at_a_split(self, index: int, block: range) -> bool:
        """Return true if this added line lies among left-out lines that split its function in two.

        That happens when the end of a function is extracted. We then cannot tell whether the added line belongs above
        or below the code that went to the other function.
        """
        cut = self._cut
        line = cut.lines[index]
        is_new = line.added_by and index not in self._originals and is_significant(line.text)
        if not (is_new and index in cut.result.rows and index in cut.whole.rows):
            return False
        anchor = self._anchor(cut.result, index)
        # A negative row means that the line is at the top level of the file.
        if anchor is None or anchor.row < 0:
            return False
        for neighbour in self._neighbours(block):
            if neighbour in cut.result.rows and neighbour in cut.whole.rows:
                in_result, in_whole = self._anchor(cut.result, neighbour), self._anchor(cut.whole, neighbour)
                if in_result and in_whole and in_result.row == anchor.row != in_whole.row:
                    return True
        return False

    def _loses_sibling(self, index: int) -> bool:
        """Return true if this added line and a neighbour share a block now, but not in the result.

        That happens when a left-out change has replaced an ``if`` with an early return.
        """
        cut, whole = self._cut, self._cut.whole
        if not (cut.lines[index].added_by and index in cut.result.rows and index in whole.rows):
            return False
        anchor, row = self._anchor(whole, index), whole.rows[index]
        if anchor is None or anchor.row < 0:
            return False
        for rows in (range(row - 1, -1, -1), range(row + 1, len(whole.indexes))):
            indexes = (whole.indexes[near] for near in rows)
            neighbour = next((near for near in indexes if is_significant(cut.lines[near].text)), index)
            # If the neighbour is an edit of a removed line, the result may have that original instead.
            original = self._originals.get(neighbour, -1)
            if original in cut.result.rows and anchor.fits(self._anchor(whole, neighbour)):
                nested = self._anchor(cut.result, original)
                if nested and nested.row != anchor.row:
                    return True
        return False

    def _anchor(self, version: CutVersion, index: int) -> Anchor | None:
        """Return the anchor of a line, in a form that can be compared between versions.

        Its ``row`` holds an index instead of a row. An edited line has the index of its original.
        """
        row = version.rows[index]
        anchor = self._sources[id(version)].anchor(row)
        if anchor is None:
            return None
        if anchor.row >= 0 and not is_significant(self._cut.lines[index].text):
            # Closing brackets are interchangeable. So compare only the position of the construct that the bracket
            # closes.
            outer = self._sources[id(version)].anchor(anchor.row) or anchor
            anchor = Anchor(outer.row, f"end of {anchor.slot}")
        is_added = bool(self._cut.lines[index].added_by) and index not in self._originals
        if is_added and (commented := self._row_below_comment(version, row)):
            anchor = Anchor(commented, "comment")
        if anchor.row < 0:
            return anchor
        target = version.indexes[anchor.row]
        return anchor._replace(row=self._originals.get(target, target))

    def _row_below_comment(self, version: CutVersion, row: int) -> int:
        """Return the row of the code directly below a comment, or 0 if the line at ``row`` is no such comment."""
        if not version.source.is_valid:
            return 0
        for below in range(row, len(version.indexes)):
            text = self._cut.lines[version.indexes[below]].text.strip()
            if not text.startswith(_COMMENTS):
                return below if is_significant(text) and below > row else 0
        return 0

    def _neighbours(self, block: range) -> Iterator[int]:
        """Yield the indexes of the nearest significant lines above and below ``block``."""
        lines = self._cut.lines
        for indexes in (range(block.start - 1, -1, -1), range(block.stop, len(lines))):
            nearest = next((index for index in indexes if is_significant(lines[index].text)), None)
            if nearest is not None:
                yield nearest

    def _find_originals(self) -> dict[int, int]:
        """Map the index of each line that is an edit of a removed line to that of the first line in its edit chain."""
        lines = self._cut.lines
        edited: dict[int, int] = {}
        for block in _edited_places(lines):
            for editors in {lines[index].removed_by for index in block}:
                old = [index for index in block if editors and lines[index].removed_by == editors]
                new = [index for index in block if overlap(lines[index].added_by, editors)]
                for at_old, at_new in line_matching.edited_pairs(self._texts(old), self._texts(new)):
                    edited[new[at_new]] = old[at_old]
        originals = {}
        for index, original in edited.items():
            seen = {index}
            while original in edited and original not in seen:
                seen.add(original)
                original = edited[original]
            originals[index] = original
        return originals

    def _texts(self, indexes: Sequence[int]) -> list[bytes]:
        return [self._cut.lines[index].text for index in indexes]

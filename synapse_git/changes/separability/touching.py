"""Changes that touch each other: those that stay and those that are left out, in one run of changed lines. Pure."""

from __future__ import annotations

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
_TOUCH = "both changes are in the same statement or block"


def find_dependencies(cut: Cut) -> Iterator[tuple[range, Dependency]]:
    """At most one for each run of changed lines, with the indexes of that run."""
    units = None
    for block in separation.blocks(cut.lines):
        kept, left_out = cut.sides(block)
        if not (kept and left_out):
            continue
        lines = cut.lines[block.start : block.stop]
        if writers := _across(cut, _rewrites(lines)):
            yield block, Dependency(cut.path, cut.line_number(block.start), "rewrite", *writers, _REWRITE)
            continue
        units = units or _Units(cut)
        # A line in the middle of a rewrite has no known place in the old text.
        if _across(cut, _unordered(lines)) or not units.are_whole(block):
            yield block, Dependency(cut.path, cut.line_number(block.start), "touch", kept, left_out, _TOUCH)


def _rewrites(lines: Sequence[Line]) -> Iterator[tuple[Writers, Writers]]:
    """Who has rewritten an uncommitted line, and whose that was."""
    replaced = separation.rewritten(lines)
    for above, line in zip([None, *lines], lines, strict=False):
        # A deletion counts if the deleted line was an edit. Otherwise the text from before that edit would be back.
        is_edit = above is not None and overlap(above.removed_by, line.added_by)
        if line.added_by and line.removed_by and is_significant(line.text) and (line in replaced or is_edit):
            yield line.removed_by, line.added_by


def _without_crossings(lines: Sequence[Line]) -> list[Line]:
    """A crossing and the line of HEAD above it have a known place, directly above what has replaced them."""
    result: list[Line] = []
    for line in lines:
        if line.is_crossing and line.removed_by and result:
            result.pop()
        else:
            result.append(line)
    return result


def _edited_places(lines: Sequence[Line]) -> Iterator[Sequence[int]]:
    """Yield the indexes of each run of changed lines. Moved code parts the edits in it, as unchanged lines would."""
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
    for place in _edited_places(lines):
        yield from line_order.unordered(_without_crossings([lines[index] for index in place]))


def _across(cut: Cut, pairs: Iterable[tuple[Writers, Writers]]) -> tuple[Writers, Writers] | None:
    """The first of these pairs of writers in which only the first one's changes stay."""
    return next(((first, second) for first, second in pairs if cut.stays(first) and not cut.stays(second)), None)


class _Units:
    """Changes are whole units if each line of the result has the same `Anchor` as in the version that it comes from."""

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
        """Is an added line among left-out lines that cut its function in two, as when its end is extracted?

        Nothing then tells whether it belongs above or below the code that has gone to the other function.
        """
        cut = self._cut
        line = cut.lines[index]
        is_new = line.added_by and index not in self._originals and is_significant(line.text)
        if not (is_new and index in cut.result.rows and index in cut.whole.rows):
            return False
        anchor = self._anchor(cut.result, index)
        if anchor is None or anchor.row < 0:
            return False
        for neighbour in self._neighbours(block):
            if neighbour in cut.result.rows and neighbour in cut.whole.rows:
                in_result, in_whole = self._anchor(cut.result, neighbour), self._anchor(cut.whole, neighbour)
                if in_result and in_whole and in_result.row == anchor.row != in_whole.row:
                    return True
        return False

    def _loses_sibling(self, index: int) -> bool:
        """Has an added line a neighbour in its block that is in another block without the changes that are left out?

        That is so where they have put an early return in the place of an ``if``.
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
            original = self._originals.get(neighbour, -1)
            if original in cut.result.rows and anchor.fits(self._anchor(whole, neighbour)):
                nested = self._anchor(cut.result, original)
                if nested and nested.row != anchor.row:
                    return True
        return False

    def _anchor(self, version: CutVersion, index: int) -> Anchor | None:
        """With an index in place of the row, which is the same for a line and for an edit of it."""
        row = version.rows[index]
        anchor = self._sources[id(version)].anchor(row)
        if anchor is None:
            return None
        if anchor.row >= 0 and not is_significant(self._cut.lines[index].text):
            # One closing bracket is as good as another, so only the place of what it closes counts.
            outer = self._sources[id(version)].anchor(anchor.row) or anchor
            anchor = Anchor(outer.row, f"end of {anchor.slot}")
        is_added = bool(self._cut.lines[index].added_by) and index not in self._originals
        if is_added and (commented := self._commented(version, row)):
            anchor = Anchor(commented, "comment")
        if anchor.row < 0:
            return anchor
        target = version.indexes[anchor.row]
        return anchor._replace(row=self._originals.get(target, target))

    def _commented(self, version: CutVersion, row: int) -> int:
        """If the line is a comment directly above code, the row of that code. Otherwise 0."""
        if not version.source.is_valid:
            return 0
        for below in range(row, len(version.indexes)):
            text = self._cut.lines[version.indexes[below]].text.strip()
            if not text.startswith(_COMMENTS):
                return below if is_significant(text) and below > row else 0
        return 0

    def _neighbours(self, block: range) -> Iterator[int]:
        """The nearest significant lines above and below."""
        lines = self._cut.lines
        for indexes in (range(block.start - 1, -1, -1), range(block.stop, len(lines))):
            nearest = next((index for index in indexes if is_significant(lines[index].text)), None)
            if nearest is not None:
                yield nearest

    def _find_originals(self) -> dict[int, int]:
        """For each line that is an edit of a removed one, the index of the first line in that series of edits."""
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

"""Whose changes in a file make no sense without whose. Pure, and the same for every language.

A block is a run of changed lines. Nesting is read from indentation and brackets.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from itertools import accumulate
from typing import NamedTuple

from synapse_git.changes import json_commas
from synapse_git.history.lines import line_matching, line_order, line_owners, line_refactorings
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_refactorings import indentation
from synapse_git.history.lines.writers import NOBODY, Writers

_CLOSING = re.compile(rb"\s*[)\]}]+[;,]?\s*")


class Dependency(NamedTuple):
    """``builders`` have edited a line that ``authors`` added, nested a line under a new one, written into the middle
    of what ``authors`` have rewritten or nested anew, or displaced a line that those had changed.
    """

    builders: Writers
    authors: Writers


def in_block(block: Sequence[Line]) -> set[Dependency]:
    found = {Dependency(line.removed_by, line.added_by) for line in replaced(block)}
    found |= {Dependency(adders, removers) for adders, removers in line_order.unordered(block)}
    return found.union(displacements(block), _nestings(block))


def replaced(block: Sequence[Line]) -> set[Line]:
    """The uncommitted lines in whose place another writer has put its own."""
    adders = NOBODY.union(*{line.added_by for line in block if not line.removed_by})
    gone = set()
    for line in reversed(block):
        if line.added_by and line_order.overlap(line.removed_by, adders):
            gone.add(line)
            adders |= line.added_by
    return gone


def displacements(block: Sequence[Line]) -> Iterator[Dependency]:
    """Who has moved, removed or indented anew the code around a line of HEAD that another had changed.

    Without the other's change, HEAD's line would stand at its old place and depth, in the wrong surroundings.
    """
    if len(line_owners.owners(block)) < 2:
        return
    adders = NOBODY.union(*{line.added_by for line in block})

    @cache
    def is_edited(parent: Line) -> bool:
        return any(_is_edit_of(parent, other) for other in block)

    def is_replaced(parent: Line, line: Line) -> bool:
        """Does ``line`` have a new parent here? An import in the place of a moved function is no parent."""
        if not line_order.overlap(parent.removed_by, adders):
            return False
        return line_order.overlap(line.removed_by, adders) or is_edited(parent)

    originals = [line for line in block if not line.added_by and is_significant(line.text)]
    parents: list[Line] = []
    for line in originals:
        while parents and indentation(parents[-1].text) >= indentation(line.text):
            parents.pop()
        removers = parents[-1].removed_by if parents else NOBODY
        if removers and not line_order.overlap(removers, line.removed_by) and not is_replaced(parents[-1], line):
            yield Dependency(removers, line.removed_by)
        parents.append(line)
    depths = {(line.removed_by, indentation(line.text)) for line in originals}
    for line, touch_up in line_owners.touch_ups(block):
        depth = indentation(touch_up.before[0])
        if depth != indentation(touch_up.after[0]) and (line.added_by, depth) in depths and not touch_up.committed:
            yield Dependency(touch_up.by, line.added_by)


def by_line(lines: Sequence[Line]) -> dict[int, set[Dependency]]:
    """Those that only the whole file shows, by the index of the line that builds on another."""
    found = defaultdict[int, set[Dependency]](set)
    if len(line_owners.owners(lines)) > 1:
        in_lists = [*_in_continued_lists(lines)]
        if in_lists and json_commas.is_json(b"".join(line_owners.current(lines))):  # its commas are mended
            in_lists = []
        for index, authors in (*in_lists, *_in_renested_code(lines)):
            found[index].add(Dependency(lines[index].added_by, authors))
    return found


def _in_continued_lists(lines: Sequence[Line]) -> Iterator[tuple[int, Writers]]:
    """Later entries of a list or a chain of calls, each with the writer who made HEAD's last entry go on.

    That writer has added a comma to it, or taken its semicolon away.
    """
    originals, continued = set[bytes](), None
    for index, line in enumerate(lines):
        text = line.text.rstrip()
        if not line.added_by and not line.removed_by:
            originals, continued = set(), None
        elif line.removed_by:
            originals.update(() if line.added_by else [text])
        elif (text.endswith(b",") and text[:-1] in originals) or text + b";" in originals:
            continued = line
        elif continued and is_significant(text) and indentation(text) >= indentation(continued.text):
            is_entry = continued.text.rstrip().endswith(b",") or text.lstrip().startswith(b".")
            if is_entry:
                yield index, continued.added_by


def _in_renested_code(lines: Sequence[Line]) -> Iterator[tuple[int, Writers]]:
    """The lines that stand in code which is `renested`, and by whom.

    Without that change, as with an early return in place of an ``if``, such a line would be outside of its block.
    """
    if not (moved := renested(lines)):
        return
    code = [index for index, line in enumerate(lines) if not line.removed_by and is_significant(line.text)]
    for indexes, is_downwards in ((code, True), (code[::-1], False)):
        neighbour = None
        for index in indexes:
            line = lines[index]
            if index in moved or not line.added_by:
                neighbour = line if index in moved else None
            elif neighbour:
                deeper = indentation(line.text) - indentation(neighbour.text)
                if deeper < 0 or (not is_downwards and line_order.overlap(line.added_by, neighbour.added_by)):
                    neighbour = None
                elif indentation(line.text) and (is_downwards or not deeper):
                    yield index, neighbour.added_by


def renested(lines: Sequence[Line]) -> set[int]:
    """The indexes of lines of HEAD that a writer has left in their place, but put under more or fewer others."""
    # Blank lines and brackets may stay as they are in the middle of such code.
    regions = [*accumulate(not (line.added_by or line.removed_by) and is_significant(line.text) for line in lines)]
    places = defaultdict[tuple[int, bytes], set[tuple[Writers, int, int]]](set)
    for index, level in _levels(lines, (at for at, line in enumerate(lines) if not line.added_by)):
        if (line := lines[index]).removed_by:
            places[regions[index], fingerprint(line.text)].add((line.removed_by, level, indentation(line.text)))
    found = set()
    for index, level in _levels(lines, (at for at, line in enumerate(lines) if not line.removed_by)) if places else ():
        line = lines[index]
        is_same_place = [
            level == old_level or old_depth == indentation(line.text)
            for removers, old_level, old_depth in places.get((regions[index], fingerprint(line.text)), ())
            if line_order.overlap(removers, line.added_by)
        ]
        if is_same_place and not any(is_same_place):
            found.add(index)
    return found


def _levels(lines: Sequence[Line], indexes: Iterable[int]) -> Iterator[tuple[int, int]]:
    """For the significant ones of these lines, under how many others each stands."""
    depths: list[int] = []
    for index in indexes:
        if is_significant(text := lines[index].text):
            while depths and depths[-1] >= indentation(text):
                depths.pop()
            yield index, len(depths)
            depths.append(indentation(text))


def _nestings(block: Sequence[Line]) -> Iterator[Dependency]:
    """Lines under a new one. What stands under an edited line of HEAD has a place there too, unless it is in brackets
    that the edit has opened.
    """
    parents: list[Line] = []
    opener, still_open = Line(b""), 0
    refactored = line_refactorings.among(block) if len(line_owners.owners(block)) > 1 else {}
    for index, line in enumerate(block):
        if index in refactored:  # as a line of HEAD does, it ends the run
            parents.clear()
        if not line.added_by or line.removed_by:
            continue
        if still_open > 0:
            if is_significant(line.text):
                yield Dependency(line.added_by, opener.added_by)
            still_open += _open_brackets(line.text)
        if index in refactored or not (is_significant(line.text) or _ends_block(block, index)):
            continue
        while parents and indentation(parents[-1].text) >= indentation(line.text):
            parents.pop()
        if not is_significant(line.text):
            continue
        if parents:
            yield Dependency(line.added_by, parents[-1].added_by)
        if index and _is_edit_of(block[index - 1], line):
            parents.clear()
            if still_open <= 0:
                opener, still_open = line, _open_brackets(line.text) - _open_brackets(block[index - 1].text)
        else:
            parents.append(line)


def _ends_block(block: Sequence[Line], index: int) -> bool:
    """Is it a closing bracket above a blank line? Without the blank line, the statement may go on."""
    is_above_blank = index + 1 < len(block) and not block[index + 1].text.strip()
    return is_above_blank and bool(_CLOSING.fullmatch(block[index].text))


def _open_brackets(text: bytes) -> int:
    return sum(map(text.count, b"([{")) - sum(map(text.count, b")]}"))


def _is_edit_of(original: Line, line: Line) -> bool:
    """Does ``line`` stand for that line of HEAD, at the same depth?"""
    is_replaced = not original.added_by and line_order.overlap(original.removed_by, line.added_by)
    is_level = indentation(original.text) == indentation(line.text)
    return is_replaced and is_level and bool(line_matching.edited_pairs([original.text], [line.text]))

"""Whose changes in a file make no sense without whose. Pure, and the same for every language.

A block is a run of changed lines. Nesting is read from indentation and brackets.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from synapse_git.history import line_matching, line_order, line_owners, line_refactorings
from synapse_git.history.line_matching import fingerprint, is_significant
from synapse_git.history.line_owners import Line
from synapse_git.history.line_refactorings import indentation
from synapse_git.history.writers import NOBODY, Writers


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

    def is_replaced(parent: Line, line: Line) -> bool:
        """Does ``line`` still have a parent here? The import that a moved function leaves behind is none."""
        if not line_order.overlap(parent.removed_by, adders):
            return False
        return line_order.overlap(line.removed_by, adders) or any(_is_edit_of(parent, other) for other in block)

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


def on_renested(lines: Sequence[Line]) -> dict[int, set[Dependency]]:
    """By index, for a whole file: the lines that stand in code which another writer has nested at another level.

    Without that change, as with an early return in place of an ``if``, such a line would be outside of its block.
    """
    if len(line_owners.owners(lines)) < 2 or not (moved := renested(lines)):
        return {}
    code = [index for index, line in enumerate(lines) if not line.removed_by and is_significant(line.text)]
    found = defaultdict[int, set[Dependency]](set)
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
                elif is_downwards or not deeper:
                    found[index].add(Dependency(line.added_by, neighbour.added_by))
    return found


def renested(lines: Sequence[Line]) -> set[int]:
    """The indexes of lines of HEAD that a writer has put under more or fewer others. A formatter does not do that."""
    places = defaultdict[bytes, list[tuple[Line, int]]](list)
    for index, level in _levels(lines, (at for at, line in enumerate(lines) if not line.added_by)):
        if lines[index].removed_by:
            places[fingerprint(lines[index].text)].append((lines[index], level))
    found = set()
    for index, level in _levels(lines, (at for at, line in enumerate(lines) if not line.removed_by)) if places else ():
        line = lines[index]
        earlier = places.get(fingerprint(line.text), ()) if line.added_by else ()
        is_same_place = [
            level == old_level or indentation(old.text) == indentation(line.text)
            for old, old_level in earlier
            if line_order.overlap(old.removed_by, line.added_by)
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
        if index in refactored or not is_significant(line.text):
            continue
        while parents and indentation(parents[-1].text) >= indentation(line.text):
            parents.pop()
        if parents:
            yield Dependency(line.added_by, parents[-1].added_by)
        if index and _is_edit_of(block[index - 1], line):
            parents.clear()
            if still_open <= 0:
                opener, still_open = line, _open_brackets(line.text) - _open_brackets(block[index - 1].text)
        else:
            parents.append(line)


def _open_brackets(text: bytes) -> int:
    return sum(map(text.count, b"([{")) - sum(map(text.count, b")]}"))


def _is_edit_of(original: Line, line: Line) -> bool:
    """Does ``line`` stand for that line of HEAD, at the same depth?"""
    is_replaced = not original.added_by and line_order.overlap(original.removed_by, line.added_by)
    is_level = indentation(original.text) == indentation(line.text)
    return is_replaced and is_level and bool(line_matching.edited_pairs([original.text], [line.text]))

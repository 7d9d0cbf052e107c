"""Lines of HEAD that a writer has only touched up, as a rename or a formatter does all over a project. Pure.

They are that writer's, but they are no work that others could build on or destroy. So they tie no commits together.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise

from synapse_git.history.lines import line_matching, line_order, line_touch_ups
from synapse_git.history.lines.line_matching import indentation
from synapse_git.history.lines.line_owners import Line, is_reformatted
from synapse_git.history.lines.line_touch_ups import Swap

# A line of prose has none of these.
_CODE = re.compile(rb"[(,;=@<]|\w_\w|[a-z][A-Z]")


def find_originals(block: Sequence[Line]) -> dict[int, bytes]:
    """HEAD's text of such lines in a run of changed lines, by index. One that was replaced since counts too."""
    originals_by_index = {}
    for writers in {line.added_by for line in block if line.added_by}:
        originals = [line.text for line in block if not line.added_by and line_order.overlap(line.removed_by, writers)]
        added = [index for index, line in enumerate(block) if line.added_by == writers]
        texts = [block[index].text for index in added]
        renames = line_touch_ups.repeated_swaps(zip(originals, texts, strict=False))
        for old, new in line_touch_ups.pairs(originals, texts, lambda _: True) if originals else ():
            if _is_refactoring(originals[old], texts[new], renames):
                originals_by_index[added[new]] = originals[old]
    return originals_by_index


def free_to_replace(lines: Sequence[Line], new: Sequence[bytes]) -> set[bytes]:
    """The texts of such lines that lose nothing if the file becomes ``new``.

    A name that was changed in one line only may be a bug fix, so that line is free only if the new text keeps the name.
    """
    blocks = ([*block] for _, block in groupby(lines, lambda line: bool(line.added_by or line.removed_by)))
    changes = [(original, block[index].text) for block in blocks for index, original in find_originals(block).items()]
    repeated = line_touch_ups.repeated_swaps(changes)
    live = [line.text for line in lines if not line.removed_by]
    free = set[bytes]()
    originals = {text: original for original, text in changes}
    for hunk in line_matching.hunks(live, new) if changes else ():
        names = line_touch_ups.names_in(b" ".join(hunk.new))
        for text in filter(originals.__contains__, live[hunk.start : hunk.end]):
            swaps = line_touch_ups.swaps(originals[text], text) or ()
            if all(swap in repeated or swap.new in names or line_touch_ups.is_keyword_swap(swap) for swap in swaps):
                free.add(text)
    return free


def replaced(lines: Sequence[Line]) -> Iterator[int]:
    """The indexes of such lines in whose place another writer has put its own. HEAD's line stands before each.

    One that was only reformatted or renamed also counts if it was removed without a replacement.
    """
    for index, (original, line) in enumerate(pairwise(lines), start=1):
        is_chain = not original.added_by and line.removed_by and line_order.overlap(original.removed_by, line.added_by)
        if not is_chain:
            continue
        needs_no_replacement = line.is_crossing or is_reformatted(original, line)
        if not (needs_no_replacement or find_originals([original, line])):
            continue
        if needs_no_replacement or _has_replacement(lines, index) or _is_part_of_rename(lines, index):
            yield index


def _is_part_of_rename(lines: Sequence[Line], index: int) -> bool:
    """Has the writer of this removed line put its new names into other lines too, which are still there?"""
    original, line = lines[index - 1 : index + 1]
    new_names = {swap.new for swap in line_touch_ups.swaps(original.text, line.text) or ()}
    others = [other.text for other in lines if other.added_by == line.added_by and not other.removed_by]
    return bool(new_names) and new_names <= line_touch_ups.names_in(b" ".join(others))


def _is_refactoring(original: bytes, text: bytes, renames: set[Swap]) -> bool:
    """One name in a line of code needs no evidence here: the other places of a rename may be in other files."""
    swaps = line_touch_ups.swaps(original, text) or ()
    doubtful = [swap for swap in swaps if swap not in renames and not line_touch_ups.is_keyword_swap(swap)]
    allowed = 1 if _CODE.search(original) else 0
    return len(doubtful) <= allowed and indentation(original) == indentation(text)


def _has_replacement(lines: Sequence[Line], index: int) -> bool:
    """Has the remover of this line added one in the same run of changed lines?"""
    for step in (1, -1):
        at = index + step
        while 0 <= at < len(lines) and (lines[at].added_by or lines[at].removed_by):
            if not lines[at].removed_by and line_order.overlap(lines[at].added_by, lines[index].removed_by):
                return True
            at += step
    return False

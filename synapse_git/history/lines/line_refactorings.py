"""Find the committed lines that a writer has only reformatted, or in which it has only renamed something.

A rename or a formatter changes such "refactored lines" all over a project. They belong to that writer, but they contain
nothing that others could build on or destroy. So they do not make one writer's commit depend on another's.

The functions take a file's line history, which includes removed lines. A "swap" is the replacement of one name by
another within a line. This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise

from synapse_git.history.lines import line_matching, line_order, line_touch_ups
from synapse_git.history.lines.line_matching import indentation
from synapse_git.history.lines.line_owners import Line, is_reformatted
from synapse_git.history.lines.line_touch_ups import Swap

# Characters and name styles that mark a line as code. A line of prose has none of them.
_CODE = re.compile(rb"[(,;=@<]|\w_\w|[a-z][A-Z]")


def find_originals(block: Sequence[Line]) -> dict[int, bytes]:
    """Map the index of each refactored line in a run of changed lines to the text that it has in HEAD.

    A refactored line that has since been replaced is included.

    Ana has renamed a function in one line, and changed a number in another:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> old = [Line(b"load(path)", removed_by=ana), Line(b"limit = 30", removed_by=ana)]
    >>> find_originals([*old, Line(b"read(path)", added_by=ana), Line(b"limit = 25", added_by=ana)])
    {2: b'load(path)'}
    """
    originals_by_index = {}
    for writers in {line.added_by for line in block if line.added_by}:
        originals = [line.text for line in block if not line.added_by and line_order.overlap(line.removed_by, writers)]
        added = [index for index, line in enumerate(block) if line.added_by == writers]
        texts = [block[index].text for index in added]
        renames = line_touch_ups.repeated_swaps(zip(originals, texts, strict=False))
        # Pair the lines that differ only in names and layout. Accept every swap here, since `_is_refactoring` judges
        # them.
        for old, new in line_touch_ups.pairs(originals, texts, lambda _: True) if originals else ():
            if _is_refactoring(originals[old], texts[new], renames):
                originals_by_index[added[new]] = originals[old]
    return originals_by_index


def free_to_replace(lines: Sequence[Line], new: Sequence[bytes]) -> set[bytes]:
    r"""Return the texts of the refactored lines that can be replaced without loss when the file becomes ``new``.

    Ana has changed `min` to `max` in only one line, which may be a bug fix. Her line is free only if `max` survives:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> lines = [Line(b"top = min(a, b)\n", removed_by=ana), Line(b"top = max(a, b)\n", added_by=ana)]
    >>> free_to_replace(lines, new=[b"top = max(a, b, c)\n"])
    {b'top = max(a, b)\n'}
    >>> free_to_replace(lines, new=[b"top = min(a, b, c)\n"])
    set()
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
            # A keyword swap only changes the keyword of a declaration, such as `var` to `const`.
            if all(swap in repeated or swap.new in names or line_touch_ups.is_keyword_swap(swap) for swap in swaps):
                free.add(text)
    return free


def replaced(lines: Sequence[Line]) -> Iterator[int]:
    """Yield the indexes of the refactored lines that another writer has replaced. HEAD's version precedes each.

    A line that was only reformatted, or is part of a rename, also counts if it was removed without a replacement.

    Here Ana has renamed `load`, and Ben has then added an argument:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> lines = [Line(b"load(path)", removed_by=ana), Line(b"read(path)", added_by=ana, removed_by=ben)]
    >>> list(replaced([*lines, Line(b"read(path, mode)", added_by=ben)]))
    [1]
    """
    for index, (original, line) in enumerate(pairwise(lines), start=1):
        replaced_head_then_was_removed = (
            not original.added_by and line.removed_by and line_order.overlap(original.removed_by, line.added_by)
        )
        if not replaced_head_then_was_removed:
            continue
        # A "crossing" was never in the file. It only shows a rename or reformatting applied to HEAD's line.
        needs_no_replacement = line.is_crossing or is_reformatted(original, line)
        if not (needs_no_replacement or find_originals([original, line])):
            continue
        if needs_no_replacement or _has_replacement(lines, index) or _is_part_of_rename(lines, index):
            yield index


def _is_part_of_rename(lines: Sequence[Line], index: int) -> bool:
    """Return true if the writer of this removed line also put its new names into other lines that are still there."""
    original, line = lines[index - 1 : index + 1]
    new_names = {swap.new for swap in line_touch_ups.swaps(original.text, line.text) or ()}
    others = [other.text for other in lines if other.added_by == line.added_by and not other.removed_by]
    return bool(new_names) and new_names <= line_touch_ups.names_in(b" ".join(others))


def _is_refactoring(original: bytes, text: bytes, renames: set[Swap]) -> bool:
    """Return true if ``text`` is indented like ``original``, and its changed names can be explained as renames.

    In a line of code, one swap need not be among the known ``renames``: the rest of that rename may be in other files.

    >>> _is_refactoring(b"load(path)", b"read(path)", renames=set())
    True
    >>> _is_refactoring(b"load(path)", b"read(url)", renames=set())
    False
    >>> _is_refactoring(b"It is fast", b"It is slow", renames=set())
    False
    """
    swaps = line_touch_ups.swaps(original, text) or ()
    unexplained = [swap for swap in swaps if swap not in renames and not line_touch_ups.is_keyword_swap(swap)]
    allowed = 1 if _CODE.search(original) else 0
    return len(unexplained) <= allowed and indentation(original) == indentation(text)


def _has_replacement(lines: Sequence[Line], index: int) -> bool:
    """Return true if the remover of this line added a line, which is still there, in the same run of changed lines."""
    for step in (1, -1):
        at = index + step
        while 0 <= at < len(lines) and (lines[at].added_by or lines[at].removed_by):
            if not lines[at].removed_by and line_order.overlap(lines[at].added_by, lines[index].removed_by):
                return True
            at += step
    return False

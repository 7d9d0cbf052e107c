"""Find the committed lines that a writer has only reformatted, or in which it has only renamed something.

Say Ana renames `load` to `read` all over a project, and so changes HEAD's `load(path)` to `read(path)`. That
"refactored line" is hers, but it has nothing that others could build on or destroy. If Ben then makes it
`read(path, mode)`, his commit need not wait for hers. `find_originals` recognises such lines, so read it first.

The functions take a file's line history, which includes removed lines. After Ben's edit, it is::

    text               added_by  removed_by
    load(path)                   Ana         the "original": a line of HEAD, which nobody has added
    read(path)         Ana       Ben         the refactored line
    read(path, mode)   Ben

`line_order.overlap` is true if two sets of writers may have a writer in common. A `Swap` is the replacement of one name
by another within a line, here of `load` (``swap.old``) by `read` (``swap.new``). This module does no I/O.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise

from synapse_git.history.lines import line_matching, line_order, line_touch_ups
from synapse_git.history.lines.line_matching import indentation
from synapse_git.history.lines.line_owners import Line, current, is_changed, is_reformatted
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
        # A swap that the writer has made more than once in this block counts as a rename.
        renames = line_touch_ups.repeated_swaps(zip(originals, texts, strict=False))
        # Pair the lines that differ only in names and layout. Accept every swap here, since `_is_refactoring` judges
        # them.
        pairs = line_touch_ups.pairs(originals, texts, is_rename=lambda _: True) if originals else []
        for original_row, text_row in pairs:
            if _is_refactoring(originals[original_row], texts[text_row], renames):
                originals_by_index[added[text_row]] = originals[original_row]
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
    blocks = ([*block] for _, block in groupby(lines, is_changed))
    changes = [(original, block[index].text) for block in blocks for index, original in find_originals(block).items()]
    original_of = {text: original for original, text in changes}
    renames = line_touch_ups.repeated_swaps(changes)
    present = current(lines)
    free = set[bytes]()
    for hunk in line_matching.hunks(present, new) if changes else ():
        new_names = line_touch_ups.names_in(b" ".join(hunk.new))
        for text in filter(original_of.__contains__, present[hunk.start : hunk.end]):
            swaps = line_touch_ups.swaps(original_of[text], text) or ()
            # Nothing is lost if Ana has made the swap in several places, if the new lines keep her name, or if she has
            # only changed the keyword of a declaration, such as `var` to `const`.
            if all(swap in renames or swap.new in new_names or line_touch_ups.is_keyword_swap(swap) for swap in swaps):
                free.add(text)
    return free


def replaced(lines: Sequence[Line]) -> Iterator[int]:
    """Yield the indexes of the refactored lines that another writer has replaced. HEAD's version precedes each.

    This is the case from the top of the file:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> lines = [Line(b"load(path)", removed_by=ana), Line(b"read(path)", added_by=ana, removed_by=ben)]
    >>> list(replaced([*lines, Line(b"read(path, mode)", added_by=ben)]))
    [1]
    """
    for index, (original, line) in enumerate(pairwise(lines), start=1):
        replaces_head = not original.added_by and line_order.overlap(original.removed_by, line.added_by)
        if not (replaces_head and line.removed_by):
            continue
        # Ana made `x=1` into `x = 1`. That line counts even if Ben has simply deleted it. So does a "crossing", which
        # was never in the file: it only shows a rename or reformatting applied to HEAD's line.
        needs_no_replacement = line.is_crossing or is_reformatted(original, line)
        if not (needs_no_replacement or find_originals([original, line])):
            continue
        # Ana changed a name. If Ben has simply deleted her line, it counts only if she uses the new name elsewhere too.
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
    for direction in (1, -1):
        at = index + direction
        while 0 <= at < len(lines) and is_changed(lines[at]):
            if not lines[at].removed_by and line_order.overlap(lines[at].added_by, lines[index].removed_by):
                return True
            at += direction
    return False

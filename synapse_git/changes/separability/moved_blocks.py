"""Find changed lines that would end up in the wrong block, because the block's first line has moved.

When one of several similar functions moves, a diff may see a rename instead. It then assigns the function's body to the
function that took its place. If a partial commit or an undo keeps only some of the changes, an edit of that body can
land in the wrong function. The "result" is the file with only the kept changes. This module does no I/O.
"""

from collections import Counter
from collections.abc import Iterator

from synapse_git.changes.separability.cuts import Cut, CutVersion, Dependency
from synapse_git.history.lines.line_matching import is_significant

MOVED = "one change is inside of code that the other has moved"


def find_dependencies(cut: Cut) -> Iterator[Dependency]:
    """Yield a dependency for each changed line that the result has outside its block, although it has that block."""
    for origin in (cut.base, cut.whole):
        moved = _moved(cut, origin)
        for index in origin.indexes if moved else ():
            line = cut.lines[index]
            if not ((line.added_by or line.removed_by) and index in cut.result.rows and is_significant(line.text)):
                continue
            for opener in _enclosing(origin, index):
                if opener in moved and moved[opener] not in _enclosing(cut.result, index):
                    kept, left_out = cut.sides([index, opener])
                    if kept and left_out:
                        yield Dependency(cut.path, cut.line_number(opener), "move", kept, left_out, MOVED)


def _moved(cut: Cut, origin: CutVersion) -> dict[int, int]:
    """Map the index of each line of ``origin`` that the result lacks to that of the result's line with equal text.

    Only texts that occur once in each version count.
    """
    unique = _unique(cut, cut.result)
    return {index: unique[text] for text, index in _unique(cut, origin).items() if unique.get(text, index) != index}


def _unique(cut: Cut, version: CutVersion) -> dict[bytes, int]:
    counts = Counter(cut.lines[index].text for index in version.indexes)
    indexes = {cut.lines[index].text: index for index in version.indexes}
    return {text: index for text, index in indexes.items() if counts[text] == 1 and is_significant(text)}


def _enclosing(version: CutVersion, index: int) -> list[int]:
    """Return the indexes of the lines that open the blocks or statements around a line, innermost first."""
    openers: list[int] = []
    # A line's "anchor" is the line that opens its block, or that it continues. Row -1 stands for the file itself.
    anchor = version.source.anchor(version.rows[index])
    while anchor and anchor.row >= 0 and version.indexes[anchor.row] not in openers:
        openers.append(version.indexes[anchor.row])
        anchor = version.source.anchor(anchor.row)
    return openers

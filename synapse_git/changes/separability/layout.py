"""Recognize changes that affect only layout, such as wrapping a line.

When a partial commit or an undo keeps such a change, it cannot depend on the changes that are left out. The "base" is
the file without any changes, and the "result" is the file with only the kept changes. This module does no I/O.
"""

from collections.abc import Sequence
from itertools import pairwise

from synapse_git.changes.separability.cuts import Cut, CutVersion
from synapse_git.history.lines.line_matching import canonical, indentation
from synapse_git.history.lines.line_owners import is_changed

_SPACE = b" \t\r\n"
# Some formatters change the kind of quotes.
_QUOTES = bytes.maketrans(b"'", b'"')


def is_all_that_stays(cut: Cut, block: range) -> bool:
    """Return true if the result differs from the base only in layout, within this run of changed lines.

    The nesting of the lines must be the same too.
    """
    around = _with_neighbours(cut, block)
    base, result = _texts(cut, cut.base, around), _texts(cut, cut.result, around)
    old, new = b"".join(base), b"".join(result)
    if _code(old) != _code(new) or canonical(old) != canonical(new):
        return False
    old_depths, new_depths = _depths(base), _depths(result)
    # The width of the indentation may change. Whether a line is indented more, less or as much as the line above must
    # not.
    for above, below in pairwise(sorted(old_depths.keys() & new_depths.keys())):
        if _sign(old_depths[below] - old_depths[above]) != _sign(new_depths[below] - new_depths[above]):
            return False
    return True


def _with_neighbours(cut: Cut, block: range) -> range:
    """Extend ``block`` up and down to the nearest unchanged line that is not blank."""

    def is_neighbour(index: int) -> bool:
        line = cut.lines[index]
        return bool(line.text.strip()) and not is_changed(line)

    start = next(filter(is_neighbour, reversed(range(block.start))), 0)
    last = next(filter(is_neighbour, range(block.stop, len(cut.lines))), len(cut.lines) - 1)
    return range(start, last + 1)


def _texts(cut: Cut, version: CutVersion, indexes: range) -> list[bytes]:
    return [cut.lines[index].text for index in indexes if index in version.rows]


def _code(text: bytes) -> bytes:
    """Remove whitespace and normalize quotes.

    Commas are kept, because a comma that was added for a left-out line is more than layout.
    """
    return text.translate(_QUOTES, _SPACE)


def _depths(texts: Sequence[bytes]) -> dict[int, int]:
    """Map the position of each non-blank line to its indentation.

    The position is the number of non-whitespace characters before the line, which rewrapping does not change.
    """
    depths = {}
    offset = 0
    for text in texts:
        if code := _code(text):
            depths[offset] = len(indentation(text).expandtabs())
            offset += len(code)
    return depths


def _sign(number: int) -> int:
    return (number > 0) - (number < 0)

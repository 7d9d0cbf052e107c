"""Keep removed lines out of the middle of the statement that replaces them. Pure.

`line_order` puts a removed line above the new line that is most like it, which may be an inner line of a wrapped call.
But an undo of a wrap needs its pieces to be adjacent, and `extensions` must see a call that was put around a line.
"""

from __future__ import annotations

from collections.abc import Sequence

from synapse_git.history.lines.line_matching import indentation, opens_list
from synapse_git.history.lines.marked_lines import FRESH, Line


def kept_together(lines: Sequence[Line]) -> list[Line]:
    """Reorder the lines of a hunk that was just written. Only removed lines move, and they keep their order."""
    result: list[Line] = []
    start = 0
    while start < len(lines):
        end = _end_of_wrap(lines, start) or _end_of_new_call(lines, start) or start + 1
        result += sorted(lines[start:end], key=lambda line: not line.removed_by)
        start = end
    return result


def _end_of_wrap(lines: Sequence[Line], start: int) -> int:
    """The index after the last piece of the line that is wrapped at ``start``; 0 if none is."""
    touch_up = lines[start].touch_up
    if not touch_up or not touch_up.wraps or lines[start].removed_by:
        return 0
    present = [index for index in range(start, len(lines)) if not lines[index].removed_by]
    return present[: len(touch_up.after)][-1] + 1


def _end_of_new_call(lines: Sequence[Line], start: int) -> int:
    """The index after the last uncommitted line that the new call at ``start`` has swallowed; 0 if there is none."""
    first = lines[start]
    if first.added_by != FRESH or not opens_list(first.text):
        return 0
    depth, end = len(indentation(first.text)), 0
    for index in range(start + 1, len(lines)):
        line = lines[index]
        is_inner = len(indentation(line.text)) > depth
        if not line.removed_by and (line.added_by != FRESH or not is_inner):
            break
        if line.added_by and line.removed_by == FRESH and not is_inner:
            end = index + 1
    return end

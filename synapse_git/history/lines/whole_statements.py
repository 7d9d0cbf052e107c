"""Keep removed lines out of the middle of the statement that replaces them.

A file's list of lines includes removed lines, marked with ``removed_by``. `line_order` puts each one above the new line
that is most like it. Say Ana has changed a line to `get(a, b)`. Ben adds an argument, and puts a call around it. That
gives the left column::

    + retry(                - get(a, b)
    - get(a, b)             + retry(
    +     get(a, b, c)      +     get(a, b, c)
    + )                     + )

From the left column, `extensions` would conclude that Ben has only added an argument. So `kept_together` moves the
removed lines up, as in the right column. It does the same if a line was only wrapped over several lines: to undo the
wrapping, its pieces must be adjacent in the list. This module does no I/O.
"""

from collections.abc import Sequence

from synapse_git.history.lines.line_matching import indentation, opens_list
from synapse_git.history.lines.marked_lines import FRESH, Line


def kept_together(lines: Sequence[Line]) -> list[Line]:
    """Reorder the lines of a hunk that was just written. Only removed lines move, and they keep their order.

    `FRESH` stands for the current writer, Ben:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana = frozenset({Writer(("Ana",))})
    >>> anas = Line(b"get(a, b)", added_by=ana, removed_by=FRESH)
    >>> lines = [Line(b"retry(", FRESH), anas, Line(b"    get(a, b, c)", FRESH), Line(b")", FRESH)]
    >>> [line.text for line in kept_together(lines)]
    [b'get(a, b)', b'retry(', b'    get(a, b, c)', b')']
    """
    result: list[Line] = []
    start = 0
    while start < len(lines):
        end = _end_of_wrap(lines, start) or _end_of_new_call(lines, start) or start + 1
        # The sort is stable, and puts the statement's removed lines first.
        result += sorted(lines[start:end], key=lambda line: not line.removed_by)
        start = end
    return result


def _end_of_wrap(lines: Sequence[Line], start: int) -> int:
    """If the pieces of a wrapped line begin at ``start``, return the index after the last piece. Otherwise return 0."""
    # A "touch-up" records a reformatting. It is stored with the first piece, and ``after`` has the texts of all pieces.
    touch_up = lines[start].touch_up
    if not touch_up or not touch_up.wraps or lines[start].removed_by:
        return 0
    present = [index for index in range(start, len(lines)) if not lines[index].removed_by]
    return present[: len(touch_up.after)][-1] + 1


def _end_of_new_call(lines: Sequence[Line], start: int) -> int:
    """Return the index after the last uncommitted line that the new call at ``start`` has absorbed, or 0 for none.

    In the example, that is Ana's `get(a, b)`. This write (`FRESH`) has removed it. The list has it among the call's
    inner lines, although it is indented no deeper than `retry(`.
    """
    first = lines[start]
    if first.added_by != FRESH or not opens_list(first.text):
        return 0
    depth, end = len(indentation(first.text)), 0
    for index in range(start + 1, len(lines)):
        line = lines[index]
        is_inner = len(indentation(line.text)) > depth
        # The call's inner lines end at its `)`, or at a present line that this write has not added.
        if not line.removed_by and (line.added_by != FRESH or not is_inner):
            break
        if line.added_by and line.removed_by == FRESH and not is_inner:
            end = index + 1
    return end

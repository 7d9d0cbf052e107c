"""Keep a rename complete when it also changes a line that another writer has not committed yet.

Say Ana replaces HEAD's line `f(old)` with `f(old, 1)`. Ben then renames `old` to `new` everywhere, also in her line. A
rename or reformatting of somebody else's line is a "touch-up". If Ben commits without Ana's edit, HEAD's line must
become `f(new)`. So the history gets that line, as added by Ben and removed by Ana, although the file never had it. Such
a line is a "crossing"; see `Line.is_crossing`. This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby

from synapse_git.history.lines import (
    line_order,
    line_touch_ups,
)
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.marked_lines import (
    FRESH,
    Line,
    is_changed,
)


def with_crossings(lines: Sequence[Line], touch_ups: Sequence[TouchUp]) -> list[Line]:
    """Return ``lines`` with ``touch_ups`` repeated on the lines of HEAD that the touched-up lines have replaced.

    This is the case from the top of the file:

    >>> from synapse_git.history.lines.writers import Writer
    >>> ana, ben = frozenset({Writer(("Ana",))}), frozenset({Writer(("Ben",))})
    >>> rename = TouchUp(ben, before=(b"f(old, 1)",), after=(b"f(new, 1)",), earlier=(None,))
    >>> lines = [Line(b"f(old)", removed_by=ana), Line(b"f(new, 1)", added_by=ana, touch_up=rename)]
    >>> [line.text for line in with_crossings(lines, [rename])]
    [b'f(old)', b'f(new)', b'f(new, 1)']
    """
    new_touch_up_ids = {*map(id, touch_ups)}
    result: list[Line] = []
    for _, group in groupby(lines, is_changed):
        block = list(group)
        touched_up = [line for line in block if id(line.touch_up) in new_touch_up_ids]
        for line in block:
            # ``crossing`` is the touch-up repeated on this removed line, and ``crossing.after[0]`` is the resulting
            # text.
            crossing = _crossing(line, touched_up) if line.removed_by else None
            if crossing is None:
                result.append(line)
            elif not line.added_by:
                # A line of HEAD: the current write replaces it with a crossing, which the original remover removes.
                # `FRESH` stands for the current writer, who is filled in later.
                result.append(line._replace(removed_by=FRESH))
                result.append(Line(crossing.after[0], FRESH, line.removed_by, crossing))
            elif line.is_crossing and result[-1].text == crossing.after[0]:
                # Ana has edited her line again, and Ben renames `new` back to `old`. The crossing `f(new)` goes, and
                # `f(old)` is again removed by Ana.
                result[-1] = result[-1]._replace(removed_by=line.removed_by)
            elif line_order.overlap(line.added_by, crossing.by):
                # Ben renames `new` to `newer`. The removed line `f(new)` is his own, and just becomes `f(newer)`.
                result.append(line._replace(text=crossing.after[0]))
            else:
                result.append(line)
    return result


def _crossing(removed: Line, touched_up: Sequence[Line]) -> TouchUp | None:
    """Return the touch-up that ``removed`` would have got if it were still in the file, or None if it is unaffected.

    Only the touch-ups of lines that its remover added are considered.
    """
    for line in touched_up:
        # `overlap` is true if the two sets may have a writer in common.
        if line.touch_up and line_order.overlap(line.added_by, removed.removed_by):
            text = line_touch_ups.repeated_on(removed.text, line.touch_up)
            if text != removed.text:
                return TouchUp(line.touch_up.by, (removed.text,), (text,), (None,))
    return None

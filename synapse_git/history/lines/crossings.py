"""Repeat a touch-up on the lines of HEAD that the touched-up lines have replaced; see `Line.is_crossing`. Pure."""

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
    """Repeat these touch-ups on the lines of HEAD that the touched-up lines have replaced.

    A rename is then one whole change of the renamer, also without the other writer's edit.
    """
    new = {*map(id, touch_ups)}
    result: list[Line] = []
    for _, group in groupby(lines, is_changed):
        block = list(group)
        touched_up = [line for line in block if id(line.touch_up) in new]
        for line in block:
            crossing = _crossing(line, touched_up) if line.removed_by else None
            if crossing is None:
                result.append(line)
            elif not line.added_by:
                result.append(line._replace(removed_by=FRESH))
                result.append(Line(crossing.after[0], FRESH, line.removed_by, crossing))
            elif line.is_crossing and result[-1].text == crossing.after[0]:  # the earlier one is taken back
                result[-1] = result[-1]._replace(removed_by=line.removed_by)
            elif line_order.overlap(line.added_by, crossing.by):
                result.append(line._replace(text=crossing.after[0]))
            else:
                result.append(line)
    return result


def _crossing(removed: Line, touched_up: Sequence[Line]) -> TouchUp | None:
    """What the touch-ups of its remover's lines would have made of a removed line. None if it would be the same."""
    for line in touched_up:
        if line.touch_up and line_order.overlap(line.added_by, removed.removed_by):
            text = line_touch_ups.repeated_on(removed.text, line.touch_up)
            if text != removed.text:
                return TouchUp(line.touch_up.by, (removed.text,), (text,), (None,))
    return None

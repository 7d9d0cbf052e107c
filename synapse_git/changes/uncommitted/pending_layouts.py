"""Find layout changes to one writer's lines that only make sense with another writer's uncommitted code.

Say Ana adds a line, and Ben indents it to put it inside his new `if`. Or Ben wraps her list over several lines to add
an item. Such a change is a "touch-up": the line stays Ana's, so that either of them can commit first. If Ana commits
first, her line must be committed as she wrote it.

``lines`` always includes the removed lines, and says who added and who removed each line. This module does no I/O.
"""

from collections.abc import Iterator, Sequence

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import indentation, opens_list
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import Chosen


def find(lines: Sequence[Line], chosen: Chosen) -> set[TouchUp]:
    """Return the touch-ups in the chosen writers' lines that serve another writer's new block or list item.

    An indentation change that no changed block explains is taken to be a fix, and is not returned.
    """
    by_others: dict[int, list[TouchUp]] = {}
    for index, line in enumerate(lines):
        if line.touch_up and any(map(chosen, line.added_by)):
            # A line can have several touch-ups. `with_earlier` lists them all.
            by_others[index] = [step for step in line.touch_up.with_earlier() if not any(map(chosen, step.by))]
    found = set()
    for index, touch_ups in by_others.items():
        for touch_up in touch_ups:
            # The other changes of this touch-up's writer are committed already.
            if touch_up.committed:
                continue
            if _indents_for_block(lines, index, touch_up) or _wraps_for_new_item(lines, index, touch_up):
                found.add(touch_up)
    return found


def _wraps_for_new_item(lines: Sequence[Line], index: int, touch_up: TouchUp) -> bool:
    """Return true if the touch-up wrapped a list over several lines, and its writer added an item next to them."""
    if not touch_up.wraps:
        return False
    end = index + len(touch_up.after)
    neighbours = [*lines[max(index - 1, 0) : index], *lines[end : end + 1]]
    is_list = any(text.rstrip().endswith(b",") for text in touch_up.after)
    return is_list and any(overlap(line.added_by, touch_up.by) for line in neighbours if _is_item(line.text))


def _is_item(text: bytes) -> bool:
    return not opens_list(text) and not text.lstrip().startswith((b")", b"]"))


def _indents_for_block(lines: Sequence[Line], index: int, touch_up: TouchUp) -> bool:
    """Return true if the touch-up changed the indentation, and its writer added or removed an enclosing line."""
    if not touch_up.indents:
        return False
    depth = max(len(indentation(texts[0])) for texts in (touch_up.before, touch_up.after))
    return any(
        overlap(line.added_by | line.removed_by, touch_up.by) for line in _changed_outer_lines(lines, index, depth)
    )


def _changed_outer_lines(lines: Sequence[Line], index: int, depth: int) -> Iterator[Line]:
    """Yield the lines above ``index`` that are indented less than ``depth``, going up until one is unchanged."""
    for above in reversed(range(index)):
        line = lines[above]
        if line.text.strip() and len(indentation(line.text)) < depth:
            if not line_owners.is_changed(line):
                return
            # Wrapping a line in a new call is a correction of that line, and not a new block.
            if not opens_list(line.text):
                yield line

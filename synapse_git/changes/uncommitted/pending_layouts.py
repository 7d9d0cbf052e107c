"""Find the lines that another writer has indented for its uncommitted block, or wrapped for its new item. Pure.

Such a line stays its first writer's, so either can commit first. It then goes in as it was written.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import indentation, opens_list
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import Chosen


def find(lines: Sequence[Line], chosen: Chosen) -> set[TouchUp]:
    """Find those touch-ups in the chosen writers' lines. An indentation that no changed block explains is a fix."""
    by_others: dict[int, list[TouchUp]] = {}
    for index, line in enumerate(lines):
        if line.touch_up and any(map(chosen, line.added_by)):
            by_others[index] = [step for step in line.touch_up.with_earlier() if not any(map(chosen, step.by))]
    found = set()
    for index, touch_ups in by_others.items():
        for touch_up in touch_ups:
            if touch_up.committed:
                continue
            if _follows_a_block(lines, index, touch_up) or _makes_room(lines, index, touch_up):
                found.add(touch_up)
    return found


def _makes_room(lines: Sequence[Line], index: int, touch_up: TouchUp) -> bool:
    """Has it given each item of a list a line, and is an item of its own writer next to those?"""
    if not touch_up.wraps:
        return False
    end = index + len(touch_up.after)
    neighbours = [*lines[max(index - 1, 0) : index], *lines[end : end + 1]]
    is_list = any(text.rstrip().endswith(b",") for text in touch_up.after)
    return is_list and any(overlap(line.added_by, touch_up.by) for line in neighbours if _is_item(line.text))


def _is_item(text: bytes) -> bool:
    return not opens_list(text) and not text.lstrip().startswith((b")", b"]"))


def _follows_a_block(lines: Sequence[Line], index: int, touch_up: TouchUp) -> bool:
    if not touch_up.indents:
        return False
    depth = max(len(indentation(texts[0])) for texts in (touch_up.before, touch_up.after))
    return any(
        overlap(line.added_by | line.removed_by, touch_up.by) for line in _changed_outer_lines(lines, index, depth)
    )


def _changed_outer_lines(lines: Sequence[Line], index: int, depth: int) -> Iterator[Line]:
    """Yield the lines above ``index`` that are less deep than ``depth``, up to the first that is unchanged."""
    for above in reversed(range(index)):
        line = lines[above]
        if line.text.strip() and len(indentation(line.text)) < depth:
            if not line_owners.is_changed(line):
                return
            if not opens_list(line.text):  # a new call around a line corrects it
                yield line

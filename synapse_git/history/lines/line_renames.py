"""Separate a rename or a new layout from the uncommitted lines of another writer that it has touched up. Pure."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec.structs import replace

from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.line_touch_ups import TouchUp
from synapse_git.history.lines.writers import NOBODY, Writers

IsSeparate = Callable[[Line, TouchUp], bool]
"""Is this touch-up of this line to be a change of its own?"""


def separated(lines: Sequence[Line], is_separate: IsSeparate) -> list[Line]:
    """The same file, in which each such rename has replaced the earlier text by lines of the renamer."""
    result: list[Line] = []
    done = 0
    for index, line in enumerate(lines):
        if index < done or line.touch_up is None or line.removed_by:
            continue
        group = lines[index : index + len(line.touch_up.after)]
        if reads_as(group, line.touch_up.after):
            result += [*lines[done:index], *_separated_group(group, line.touch_up, is_separate)]
            done = index + len(group)
    crossed = {(line.removed_by, line.added_by) for line in set(result).difference(lines) if line.removed_by}
    return _without_crossings([*result, *lines[done:]], crossed)


def reads_as(group: Sequence[Line], texts: Sequence[bytes]) -> bool:
    """Are these one writer's live lines with that text, but for a comma or line end that was added for the next one?"""
    is_whole = all(line.added_by == group[0].added_by and not line.removed_by for line in group)
    return is_whole and [line.text.rstrip(b",\r\n") for line in group] == [text.rstrip(b",\r\n") for text in texts]


def _separated_group(group: Sequence[Line], touch_up: TouchUp, is_separate: IsSeparate) -> Sequence[Line]:
    if touch_up.renames() and not is_separate(group[0], touch_up):
        return group  # each earlier text would lack this rename
    texts = _with_ending_of(group[-1].text, touch_up)
    earlier = [group[0]._replace(text=text, touch_up=old) for text, old in zip(texts, touch_up.earlier, strict=True)]
    earlier = separated(earlier, is_separate)
    renamers = next((line.removed_by for line in earlier if line.removed_by), None)
    if renamers is None and not is_separate(group[0], touch_up):
        return group
    renamers = renamers or touch_up.by
    written = [line._replace(removed_by=renamers) for line in earlier if line.added_by == group[0].added_by]
    present = [Line(line.text, renamers) for line in group]
    if not overlap(touch_up.by, renamers):  # a third writer has touched up the renamed lines
        present[0] = present[0]._replace(touch_up=replace(touch_up, earlier=(None,) * len(touch_up.before)))
    return [*written, *present]


def _without_crossings(lines: Sequence[Line], crossed: set[tuple[Writers, Writers]]) -> list[Line]:
    """Where a rename now comes after an edit, it no longer changes HEAD's line. ``crossed``: renamers and editors."""
    result: list[Line] = []
    for line in lines:
        repeats_head = line.is_crossing and bool(result) and not result[-1].added_by
        editors = (editor for renamer, editor in crossed if overlap(line.added_by, renamer))
        if repeats_head and overlap(line.removed_by, NOBODY.union(*editors)):
            result[-1] = result[-1]._replace(removed_by=line.removed_by)
        else:
            result.append(line)
    return result


def _with_ending_of(last: bytes, touch_up: TouchUp) -> Sequence[bytes]:
    """The texts before ``touch_up``, with the comma or line end that the last line has got since."""
    if last == touch_up.after[-1]:
        return touch_up.before
    ending = last[len(last.rstrip(b",\r\n")) :]
    return [*touch_up.before[:-1], touch_up.before[-1].rstrip(b",\r\n") + ending]

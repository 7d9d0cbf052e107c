"""Line owners across a rename. Pure.

The history has a rename as a deleted file and a new one, in which the mover has added every line of HEAD. If others
have lines there too, theirs can be separated only against HEAD's version under the old name.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from synapse_git.history.lines import line_matching, line_order, line_owners
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import NOBODY, Writers


def moved_texts(lines: Iterable[Line], movers: Writers) -> list[bytes]:
    """The lines that ``movers`` have added to a new file."""
    return [line.text for line in lines if line_order.overlap(line.added_by, movers)]


def as_changes_to(
    lines: Sequence[Line], head: Sequence[bytes], movers: Writers, removals: Sequence[Undone]
) -> list[Line]:
    """The new file's ``lines`` as changes to ``head``. ``removals``: those made before the move.

    Only a line that the movers have added can be one of ``head``.
    """
    moved = [index for index, line in enumerate(lines) if line_order.overlap(line.added_by, movers)]
    pairs = line_matching.equal_pairs([lines[index].text for index in moved], head)
    result: list[Line] = []
    start = head_start = 0
    for end, head_end in (*((moved[at], at_head) for at, at_head in pairs), (len(lines), len(head))):
        result += _with_missing(lines[start:end], head[head_start:head_end], movers, removals)
        result += [Line(line.text, NOBODY, line.removed_by) for line in lines[end : end + 1]]
        start, head_start = end + 1, head_end + 1
    return result


def _with_missing(
    lines: Sequence[Line], missing: Sequence[bytes], movers: Writers, removals: Sequence[Undone]
) -> Sequence[Line]:
    """Lines of HEAD that the new file has no trace of. The movers removed them, unless ``removals`` know better."""
    if not missing:
        return lines
    if any(line_order.overlap(line.added_by, movers) for line in lines) and not removals[1:]:
        replaced = next(index for index, line in enumerate(lines) if line_order.overlap(line.added_by, movers))
        return [*lines[:replaced], *(Line(text, NOBODY, movers) for text in missing), *lines[replaced:]]
    return line_owners.assign_fresh(line_owners.diffed_against(lines, missing), movers, removals)

"""Work out who changed which lines of a renamed file.

The edit history records a rename as a deleted file and a new file. Whoever renamed it, the "mover", seems to have added
every line of HEAD to the new file. If other writers also have lines there, their changes can only be separated by
comparing the file with HEAD's version under the old name. This module does no I/O.
"""

from collections.abc import Iterable, Sequence

from synapse_git.history.lines import line_matching, line_order, line_owners
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import NOBODY, Writers


def moved_texts(lines: Iterable[Line], movers: Writers) -> list[bytes]:
    """Return the texts of the lines that ``movers`` have added to a new file."""
    return [line.text for line in lines if line_order.overlap(line.added_by, movers)]


def as_changes_to(
    lines: Sequence[Line], head: Sequence[bytes], movers: Writers, removals: Sequence[Undone]
) -> list[Line]:
    """Return the new file's ``lines``, expressed as changes to ``head``, which is HEAD's version of the old file.

    Only a line that the movers have added can match a line of ``head``. ``removals`` says who had removed which lines
    from the old file before the rename.
    """
    moved = [index for index, line in enumerate(lines) if line_order.overlap(line.added_by, movers)]
    pairs = line_matching.equal_pairs([lines[index].text for index in moved], head)
    matches = [(moved[at], at_head) for at, at_head in pairs]
    result: list[Line] = []
    start = head_start = 0
    for end, head_end in (*matches, (len(lines), len(head))):
        result += _with_missing(lines[start:end], head[head_start:head_end], movers, removals)
        result += [Line(line.text, NOBODY, line.removed_by) for line in lines[end : end + 1]]
        start, head_start = end + 1, head_end + 1
    return result


def _with_missing(
    lines: Sequence[Line], missing: Sequence[bytes], movers: Writers, removals: Sequence[Undone]
) -> Sequence[Line]:
    """Return ``lines`` with the ``missing`` lines of HEAD inserted as removed lines.

    They count as removed by the movers, unless ``removals`` names another writer.
    """
    if not missing:
        return lines
    # The first item of ``removals`` is the deletion of the old file itself.
    if any(line_order.overlap(line.added_by, movers) for line in lines) and not removals[1:]:
        replaced = next(index for index, line in enumerate(lines) if line_order.overlap(line.added_by, movers))
        return [*lines[:replaced], *(Line(text, NOBODY, movers) for text in missing), *lines[replaced:]]
    return line_owners.assign_fresh(line_owners.diffed_against(lines, missing), movers, removals)

"""Line owners across a rename. Pure.

The history has a rename as a deleted file and a new one, in which the mover has added every line of HEAD. If others
have lines there too, theirs can be separated only against HEAD's version under the old name.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import groupby

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import is_significant
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import Writers


def kept_share(lines: Iterable[Line], head: Sequence[bytes], movers: Writers) -> float:
    """The share of the significant lines of ``head`` that ``movers`` have added to the new file ``lines``."""
    moved = {line.text for line in lines if any(one.overlaps(mover) for one in line.added_by for mover in movers)}
    wanted = set(filter(is_significant, head))
    return len(wanted & moved) / len(wanted) if wanted else 0.0


def against(lines: Sequence[Line], head: Sequence[bytes], movers: Writers, removals: Sequence[Undone]) -> list[Line]:
    """The new file's ``lines`` as changes to ``head``. ``removals``: those made before the move.

    Any other missing line counts as removed by the writer of the lines in its place, or else by the movers.
    """
    result: list[Line] = []
    for _, group in groupby(line_owners.rebase(lines, head), lambda line: bool(line.added_by or line.removed_by)):
        block = list(group)
        adders = {line.added_by for line in block if line.added_by}
        result += line_owners.settle(block, adders.pop() if len(adders) == 1 else movers, removals)
    return result


def as_new_file(lines: Iterable[Line], movers: Writers) -> list[Line]:
    """The reverse of `against`: the lines as the history has them."""
    return [line._replace(added_by=line.added_by or movers) for line in lines if not line.removed_by]

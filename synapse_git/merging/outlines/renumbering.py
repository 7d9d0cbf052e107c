"""Decide which of two files with the same sequence number must change, and which number it should take.

Say Ana adds ``0002_views.sql``, and later Ben adds ``0002_cache.sql``. If both were told to renumber, both would take
0003. So only the later file is renumbered. All machines order the files in the same way, by the time of writing.
"""

import math
import posixpath
from collections.abc import Callable, Iterable, Mapping

from msgspec.structs import replace

from synapse_git.base.repo_paths import from_wire
from synapse_git.merging import numbered_files
from synapse_git.merging.outlines.sides import Side
from synapse_git.protocol.conflict import Break, Clash, Conflict

# For each file of one directory, when it was first written, in Unix seconds.
type Times = Mapping[str, float]


def times_in(directory: str, sides: Iterable[Side], merged: Iterable[str]) -> Times:
    """Return when ``sides`` added their files in ``directory``. The ``merged`` files count as older than all those."""
    times = dict[str, float]()
    for side in sides:
        for path in side.added:
            if posixpath.dirname(path) == directory:
                # A file can be on several sides, such as a worktree and its pushed copy.
                times[path] = min(_written_at(side, path), times.get(path, math.inf))
    return times | dict.fromkeys(merged, numbered_files.MERGED)


def _written_at(side: Side, path: str) -> float:
    file = side.file(path)
    # An empty file has no changed lines, so other machines get no time for it. It counts as the oldest everywhere.
    return min((span.written_at for span in (file and file.spans) or ()), default=0.0)


def advised(conflict: Conflict, times_of: Callable[[str], Times]) -> Conflict:
    """Set ``ours_first`` and ``free_number`` in the items about a number. ``times_of`` takes a directory."""

    def advise[Item: (Clash, Break)](item: Item) -> Item:
        if not item.is_about_number:
            return item
        ours, theirs = from_wire(item.path), from_wire(item.other)
        times = {ours: math.inf, theirs: math.inf, **times_of(posixpath.dirname(ours))}
        # A file on the base branch always keeps its number. The names decide between equal times.
        ours_first = not conflict.theirs.is_base and (times[ours], ours) < (times[theirs], theirs)
        earlier, later = (ours, theirs) if ours_first else (theirs, ours)
        return replace(item, ours_first=ours_first, free_number=numbered_files.free_number(later, earlier, times))

    return replace(conflict, files=tuple(map(advise, conflict.files)), breaks=tuple(map(advise, conflict.breaks)))

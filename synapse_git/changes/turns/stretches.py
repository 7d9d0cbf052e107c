"""Divide an agent's changes into patches, each of which leads from one real version of a file to another.

Say Ana edits a.py, then Ben does, and then Ana again. A single diff from before Ana's first edit to after her last
would include Ben's edit. So her changes are shown as two "stretches", in two patches.
"""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.turns.file_versions import FileStep, FileVersions
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.changes.uncommitted.patches import Sides
from synapse_git.history.storage.store import Status


class Stretch(NamedTuple):
    """Consecutive changes to one file, which one patch shows.

    ``position`` is the id of an entry in the edit history. Stretches are sorted by it.
    """

    position: int
    old: Blob
    new: Blob


def unbroken_runs(versions: FileVersions, changes: Sequence[FileStep]) -> list[list[FileStep]]:
    """Group one file's changes, oldest first, into runs in which each change starts from the previous result.

    A change that only brings lines back, such as a stash pop, is left out, unless it cancels a discard in the same run.
    """
    runs: list[list[FileStep]] = []
    for change in changes:
        is_joined = bool(runs) and versions.is_same(runs[-1][-1].after, change.before)
        # `moved` is set if Git only moved lines, as in a stash pop.
        if change.moved:
            if is_joined and _has_discard_to_cancel(runs[-1]):
                runs[-1].append(change)
        elif is_joined:
            runs[-1].append(change)
        else:
            runs.append([change])
    return runs


def _has_discard_to_cancel(run: Sequence[FileStep]) -> bool:
    """Return true if the run has a discard that no later change in the run has cancelled yet.

    Only a discard of other writers' lines counts, and only if those lines have come back by now.
    """
    open_discards = 0
    for change in run:
        if change.moved:
            open_discards -= 1
        # `victims` are the writers who lost uncommitted lines through the change. `CLOSED` means that those lines are
        # back.
        elif change.stored and change.stored.entry.victims and change.stored.status is Status.CLOSED:
            open_discards += 1
    return open_discards > 0


def position(changes: Sequence[FileStep]) -> int:
    """Return the sort key of a stretch: the id of its first entry, or of its last if the file ends up deleted."""
    stored = changes[0].stored if changes[-1].after.mode else changes[-1].stored
    return stored.id if stored else 0


def in_patches(by_path: Mapping[str, Sequence[Stretch]]) -> list[Sides]:
    """Arrange the stretches into patches, oldest first. A new patch begins where a file would occur twice."""
    ordered = [(stretch, path) for path, stretches in by_path.items() for stretch in stretches]
    deletions = sorted(stretch.position for stretch, _ in ordered if not stretch.new.mode)

    def sort_key(stretch: Stretch, path: str) -> tuple[int, bool]:
        # Git detects a rename only within one patch. So a new file is sorted right after the nearest deletion.
        if deletions and not stretch.old.mode and len(by_path[path]) == 1:
            return _nearest(deletions, stretch.position), True
        return stretch.position, False

    ordered.sort(key=lambda pair: sort_key(*pair))
    patches: list[dict[str, tuple[Blob, Blob]]] = []
    for stretch, path in ordered:
        if not patches or path in patches[-1]:
            patches.append({})
        patches[-1][path] = stretch.old, stretch.new
    return list(patches)


def _nearest(ascending: Sequence[int], wanted: int) -> int:
    index = bisect_left(ascending, wanted)
    neighbours = ascending[max(index - 1, 0) : index + 1]
    return min(neighbours, key=lambda number: abs(number - wanted))

"""Divide an agent's changes into patches, each of which leads from one version that existed to another."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.turns.file_versions import FileStep, FileVersions
from synapse_git.changes.uncommitted.checkout_work import Blob
from synapse_git.changes.uncommitted.patches import Sides
from synapse_git.history.storage.store import Status


class Stretch(NamedTuple):
    """Changes to one file that one patch shows. ``position``: the id of the entry by which it is sorted."""

    position: int
    old: Blob
    new: Blob


def unbroken_runs(versions: FileVersions, changes: Sequence[FileStep]) -> list[list[FileStep]]:
    """Join the changes to one file, oldest first, while each starts where the last one ended.

    A change that only brings lines back is left out, unless it cancels a discard of its run.
    """
    runs: list[list[FileStep]] = []
    for change in changes:
        is_joined = bool(runs) and versions.is_same(runs[-1][-1].after, change.before)
        if change.moved:
            if is_joined and _has_discard_to_cancel(runs[-1]):
                runs[-1].append(change)
        elif is_joined:
            runs[-1].append(change)
        else:
            runs.append([change])
    return runs


def _has_discard_to_cancel(run: Sequence[FileStep]) -> bool:
    """Has the run discarded others' lines that are back by now, more often than it has brought some back?"""
    waiting = 0
    for change in run:
        if change.moved:
            waiting -= 1
        elif change.stored and change.stored.entry.victims and change.stored.status is Status.CLOSED:
            waiting += 1
    return waiting > 0


def position(changes: Sequence[FileStep]) -> int:
    """The id of the first entry, or of the last if the file ends up deleted."""
    stored = changes[0].stored if changes[-1].after.mode else changes[-1].stored
    return stored.id if stored else 0


def in_patches(by_path: Mapping[str, Sequence[Stretch]]) -> list[Sides]:
    """Oldest first. A new patch begins where a file would occur twice."""
    ordered = [(stretch, path) for path, stretches in by_path.items() for stretch in stretches]
    deletions = sorted(stretch.position for stretch, _ in ordered if not stretch.new.mode)

    def sort_key(stretch: Stretch, path: str) -> tuple[int, bool]:
        # A new file follows the nearest deletion, since Git finds a rename only within one patch.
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

"""Divide an agent's changes to a file where one patch cannot show them all.

Between two writes a file may lose the agent's earlier work: by a switch to another branch, or by somebody's edit.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.turns.file_versions import Change, FileVersions
from synapse_git.changes.work.checkout_work import Blob
from synapse_git.changes.work.patches import Sides
from synapse_git.history.lines.line_matching import fingerprint, is_significant

Growth = Counter[bytes]
"""By fingerprint, how many lines a change adds. The number is negative if it removes them."""


class Stretch(NamedTuple):
    """Changes to one file that one patch shows. ``position``: the id of the entry by which it is sorted."""

    position: int
    old: Blob
    new: Blob


def shows_all(versions: FileVersions, changes: Sequence[Change], old: Blob, new: Blob) -> bool:
    """Does the patch from ``old`` to ``new`` have each line that the agent's ``changes`` add or remove in sum?"""
    if all(map(_is_own, changes)) and len(versions.without_gaps(changes)) == len(changes):
        return True
    own = Growth()
    for change in filter(_is_own, changes):
        own.update(_growth(versions.load(change.before), versions.load(change.after)))
    shown = _growth(old, new)
    return all(count * shown[text] > 0 for text, count in own.items() if count)


def divided(versions: FileVersions, changes: Sequence[Change]) -> list[list[Change]]:
    """Begin a new list at each write before which the file has lost some of the agent's work.

    So does a deletion after others have changed the file. In one list, it would cancel out the file's creation.
    ``changes``: the agent's and Git's, oldest first. The first one is the agent's.
    """
    lists: list[list[Change]] = [[]]
    by_git: list[Change] = []
    own = Growth()
    for change in changes:
        if not _is_own(change):
            by_git.append(change)
            continue
        before = versions.load(change.before)
        meanwhile = _growth(versions.load(lists[-1][-1].after), before) if lists[-1] else Growth()
        deletes_others = not change.after.mode and any(meanwhile.values())
        if deletes_others or any(count * own[text] < 0 for text, count in meanwhile.items()):
            lists.append([change])
            own.clear()
        else:
            lists[-1] += [*by_git, change]
        by_git = []
        own.update(_growth(before, versions.load(change.after)))
    lists[-1] += by_git
    return lists


def position(changes: Sequence[Change]) -> int:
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


def _is_own(change: Change) -> bool:
    return change.stored is not None and change.stored.entry.author.how != "git"


def _growth(old: Blob | None, new: Blob | None) -> Growth:
    """Empty unless both are texts that were kept."""
    if old is None or new is None or any(b"\0" in (blob.content or b"") for blob in (old, new)):
        return Growth()
    growth = _lines(new)
    growth.subtract(_lines(old))
    return growth


def _lines(blob: Blob) -> Counter[bytes]:
    return Counter(map(fingerprint, filter(is_significant, (blob.content or b"").splitlines())))

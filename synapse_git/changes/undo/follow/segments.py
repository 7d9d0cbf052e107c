"""Turn the recorded changes of each path into the history of each file, its `Lineage`. Start at `lineages`.

The edit history records changes by path, but a path may hold several files in turn, and a file may move. Say a turn
edits a.py, runs `mv a.py old.py`, and writes an unrelated new a.py. The changes of each path are cut after each
deletion, which gives three "segments":

    a.py:    [edited, deleted]  [created]
    old.py:  [created]

`RenamePairs` finds that the deletion of a.py and the creation of old.py are one rename. Those two segments are joined
into one lineage. The new a.py is another file, and gets a lineage of its own.

A change is a `FileStep`, with the file's versions ``before`` and ``after`` it. Its history entry is ``stored``. The ids
of entries grow with time, and a segment is known by the id of its first entry.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import chain, pairwise

from synapse_git.changes.turns.file_versions import FileStep
from synapse_git.changes.undo.follow.rename_pairs import RenamePairs
from synapse_git.changes.undo.model.lineage import Lineage, Rename

_Segment = list[FileStep]
# Gets a path and the id of an entry, and returns the changes of that path from the entry on, oldest first.
_ReadChanges = Callable[[str, int], Sequence[FileStep]]


def lineages(first_ids: Mapping[str, int], read_changes: _ReadChanges, pairs: RenamePairs) -> list[Lineage]:
    """Return the lineages of the files at the given paths, and at the paths to which those files were renamed.

    ``first_ids`` maps each path to the id of the entry at which to start. Raises: CheckoutError.
    """
    by_path = _segments_by_path(first_ids, read_changes, pairs)
    unjoined = {entry_id(segment[0]): segment for segment in chain.from_iterable(by_path.values())}
    # For each deletion, the id of the segment in which the same file continues: under a new name, or at the same path.
    next_ids = {deletion: creation for creation, deletion in pairs.deletion_by_creation.items() if creation in unjoined}
    for at_path in by_path.values():
        for earlier, later in pairwise(at_path):
            if _is_recreated(earlier[-1], later[0], pairs):
                next_ids[entry_id(earlier[-1])] = entry_id(later[0])
    found = []
    continuations = set(next_ids.values())
    # Begin with the segments that continue no other, so that each file is followed from its first segment.
    for start in sorted(unjoined, key=lambda start: (start in continuations, start)):
        of_file = []
        next_id = start
        while next_id in unjoined:
            of_file.append(unjoined.pop(next_id))
            next_id = next_ids.get(entry_id(of_file[-1][-1]), 0)
        if of_file:
            found.append(_joined(of_file, by_path, pairs))
    return found


def entry_id(change: FileStep) -> int:
    """Return the id of the change's history entry, or 0 if it has none."""
    return change.stored.id if change.stored else 0


def _segments_by_path(
    first_ids: Mapping[str, int], read_changes: _ReadChanges, pairs: RenamePairs
) -> dict[str, list[_Segment]]:
    """Return the segments at the given paths, and at the paths to which their files were renamed."""
    by_path: dict[str, list[_Segment]] = {}
    read_from: dict[str, int] = {}
    waiting = deque(sorted(first_ids.items()))
    while waiting:
        path, first_id = waiting.popleft()
        # A rename may lead to a path that was already read. Read it again only to start at an earlier entry.
        if path in read_from and read_from[path] <= first_id:
            continue
        read_from[path] = first_id
        by_path[path] = _split_after_deletions(read_changes(path, first_id))
        waiting += [(creation.path, creation.id) for creation in map(pairs.pair, by_path[path]) if creation]
    return by_path


def _split_after_deletions(changes: Sequence[FileStep]) -> list[_Segment]:
    segments: list[_Segment] = []
    for change in changes:
        if not segments or not segments[-1][-1].after.exists:
            segments.append([])
        segments[-1].append(change)
    return segments


def _is_recreated(deletion: FileStep, creation: FileStep, pairs: RenamePairs) -> bool:
    """Return true if the next file at a path is the deleted file again, and not another that took its name."""
    # The new a.py arrived by `mv c.py a.py`, so it is the former c.py.
    if entry_id(creation) in pairs.deletion_by_creation:
        return False
    # After `rm a.py`, any new a.py is the same file. After `mv a.py b.py`, only a similar one is.
    was_renamed = entry_id(deletion) in pairs.deletion_by_creation.values()
    return not was_renamed or pairs.is_similar(deletion.before, creation.after)


def _joined(segments: Sequence[_Segment], by_path: Mapping[str, list[_Segment]], pairs: RenamePairs) -> Lineage:
    """Join the segments of one file into a lineage."""
    changes = list(segments[0])
    renames = []
    for arrival, *rest in segments[1:]:
        deleted, creation = changes[-1].before, arrival.stored
        if creation and creation.path != deleted.path:
            # "a.py deleted" and "old.py created" become one change, from a.py to old.py.
            renames.append(Rename(deleted.path, creation.path, creation, pairs.stays_in_head(creation)))
            changes[-1] = FileStep(deleted, arrival.after, creation)
        else:
            changes.append(arrival)
        changes += rest
    # If the file's last path has a later segment, another file has taken that path.
    return Lineage(changes, renames, is_replaced=segments[-1] is not by_path[changes[-1].after.path][-1])

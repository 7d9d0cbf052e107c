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
from collections.abc import Callable, Collection, Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from synapse_git.changes.turns.file_versions import FileStep
from synapse_git.changes.undo.follow.rename_pairs import RenamePairs
from synapse_git.changes.undo.model.lineage import Lineage, Rename

_Segment = list[FileStep]
# Gets a path and the id of an entry, and returns the changes of that path from the entry on, oldest first.
_ReadChanges = Callable[[str, int], Sequence[FileStep]]
_NO_ENTRY = 0


class _Start(NamedTuple):
    """A path whose changes are to be read, from the entry ``first_id`` on."""

    path: str
    first_id: int


def lineages(first_ids: Mapping[str, int], read_changes: _ReadChanges, pairs: RenamePairs) -> list[Lineage]:
    """Return the lineages of the files at the given paths, and at the paths to which those files were renamed.

    ``first_ids`` maps each path to the id of the entry at which to start. Raises: CheckoutError.
    """
    by_path = _segments_by_path(first_ids, read_changes, pairs)
    found = []
    for segments in _grouped_by_file(by_path, pairs):
        lineage = _joined(segments, pairs)
        # If the file's last path has a later segment, another file has taken that path.
        last_path = lineage.changes[-1].after.path
        is_replaced = by_path[last_path][-1] is not segments[-1]
        found.append(lineage._replace(is_replaced=is_replaced))
    return found


def entry_id(change: FileStep) -> int:
    """Return the id of the change's history entry, or 0 if it has none."""
    return change.stored.id if change.stored else _NO_ENTRY


def _segments_by_path(
    first_ids: Mapping[str, int], read_changes: _ReadChanges, pairs: RenamePairs
) -> dict[str, list[_Segment]]:
    """Return the segments at the given paths, and at the paths to which their files were renamed."""
    by_path: dict[str, list[_Segment]] = {}
    first_id_read: dict[str, int] = {}
    waiting = deque(_Start(path, first_id) for path, first_id in sorted(first_ids.items()))
    while waiting:
        path, first_id = waiting.popleft()
        # A rename may lead to a path that was already read. Read it again only to start at an earlier entry.
        if path in first_id_read and first_id_read[path] <= first_id:
            continue
        first_id_read[path] = first_id
        by_path[path] = _split_after_deletions(read_changes(path, first_id))
        for segment in by_path[path]:
            # If the segment ends with a rename, `pair` remembers that and returns the entry for the new name.
            if destination := pairs.pair(segment):
                waiting.append(_Start(destination.path, destination.id))
    return by_path


def _split_after_deletions(changes: Sequence[FileStep]) -> list[_Segment]:
    segments: list[_Segment] = []
    starts_segment = True
    for change in changes:
        if starts_segment:
            segments.append([])
        segments[-1].append(change)
        starts_segment = not change.after.exists
    return segments


def _grouped_by_file(by_path: Mapping[str, list[_Segment]], pairs: RenamePairs) -> list[list[_Segment]]:
    """Return the segments of each file, oldest first. Each segment belongs to one file."""
    ungrouped: dict[int, _Segment] = {}
    for segments in by_path.values():
        for segment in segments:
            ungrouped[entry_id(segment[0])] = segment
    continuations = _continuations(by_path, ungrouped.keys(), pairs)

    # Begin with the segments that continue no other, so that each file is followed from its first segment.
    later_ids = set(continuations.values())
    start_ids = sorted(ungrouped.keys() - later_ids) + sorted(ungrouped.keys() & later_ids)
    files = []
    for start_id in start_ids:
        segments_of_file = []
        segment_id = start_id
        while segment_id in ungrouped:
            segment = ungrouped.pop(segment_id)
            segments_of_file.append(segment)
            segment_id = continuations.get(entry_id(segment[-1]), _NO_ENTRY)
        if segments_of_file:
            files.append(segments_of_file)
    return files


def _continuations(
    by_path: Mapping[str, list[_Segment]], segment_ids: Collection[int], pairs: RenamePairs
) -> dict[int, int]:
    """Map the id of a deletion to the id of the segment in which the deleted file continues."""
    continuations = {}
    # The file continues under a new name.
    for creation_id, deletion_id in pairs.deletion_by_creation.items():
        if creation_id in segment_ids:
            continuations[deletion_id] = creation_id
    # The file is created again at the same path. That counts more than a rename.
    for segments in by_path.values():
        for earlier, later in pairwise(segments):
            deletion, creation = earlier[-1], later[0]
            if _is_recreated(deletion, creation, pairs):
                continuations[entry_id(deletion)] = entry_id(creation)
    return continuations


def _is_recreated(deletion: FileStep, creation: FileStep, pairs: RenamePairs) -> bool:
    """Return true if the next file at a path is the deleted file again, and not another that took its name."""
    # The new a.py arrived by `mv c.py a.py`, so it is the former c.py.
    if entry_id(creation) in pairs.deletion_by_creation:
        return False
    # After `rm a.py`, any new a.py is the same file. After `mv a.py b.py`, only a similar one is.
    was_renamed = entry_id(deletion) in pairs.deletion_by_creation.values()
    return not was_renamed or pairs.is_similar(deletion.before, creation.after)


def _joined(segments: Sequence[_Segment], pairs: RenamePairs) -> Lineage:
    """Join the segments of one file into a lineage."""
    changes = list(segments[0])
    renames = []
    for segment in segments[1:]:
        deletion, creation = changes[-1], segment[0]
        old_path = deletion.before.path
        new_entry = creation.stored
        if new_entry and new_entry.path != old_path:
            # "a.py deleted" and "old.py created" become one change, from a.py to old.py.
            changes[-1] = FileStep(deletion.before, creation.after, new_entry)
            renames.append(Rename(old_path, new_entry.path, new_entry, pairs.stays_in_head(new_entry)))
        else:
            changes.append(creation)
        changes += segment[1:]
    return Lineage(changes, renames)

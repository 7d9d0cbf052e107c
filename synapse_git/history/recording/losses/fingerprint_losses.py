"""Detect the loss of a nested repository, or of a file that is too large to read.

The edit history cannot compare the contents of either, so it compares their fingerprints (see `fingerprints`). A
`Draft` is a change of one file that is about to be recorded. Its ``undone`` lists the uncommitted work that the change
removed.
"""

import io
import os
import stat
from collections.abc import Sequence

from synapse_git.base.files import open_file
from synapse_git.history.lines.line_owners import FRESH, Undone
from synapse_git.history.recording.checkout import fingerprints
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage import file_owners
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import Owned
from synapse_git.history.storage.records import FileState
from synapse_git.repo.git_objects import GITLINK


def find_losses(drafts: Sequence[Draft], tree: WorkingTree, blobs: Blobs) -> None:
    """Correct ``undone`` and the owners of each draft that concerns a nested repository or a large file."""
    by_path = {draft.path: draft for draft in drafts}
    arrivals = {_identity(draft.reading): draft for draft in drafts if draft.changed and draft.reading.mode}
    for draft in drafts:
        reading, old = draft.reading, draft.reading.old
        if old is None:
            continue
        # A directory above the file has become a repository, as by `git init`. The file is not lost, and its owners now
        # share that repository.
        if reading.nested_in:
            draft.undone = []
            if repository := by_path.get(reading.nested_in):
                repository.owned = Owned(None, repository.owned.whole | old.ownership.owners)
            continue
        if _is_repository_gone(old, reading) or _is_overwritten(old, draft, tree, blobs):
            # All earlier work in it is lost. `FRESH` is a placeholder for the writer of this change.
            draft.undone = file_owners.all_added(old.ownership.with_text(draft.old.texts), draft.old)
            draft.changed = True
            draft.owned = Owned(None, FRESH)
        # The history has no content by which to follow a move. ``pending`` means that the file was not copied.
        if draft.undone and (old.pending or old.copy.fingerprint):
            _follow_move(old, draft, arrivals)
        if old.copy.mode == GITLINK and _is_agents_own(old, draft):
            draft.undone = []


def _is_repository_gone(old: FileState, reading: Reading) -> bool:
    if old.copy.mode != GITLINK or not old.copy.fingerprint:
        return False
    return reading.mode != GITLINK or fingerprints.is_another_repository(old.copy.fingerprint, reading.fingerprint)


def _is_overwritten(old: FileState, draft: Draft, tree: WorkingTree, blobs: Blobs) -> bool:
    """Return true if a file that is or was too large to read has been replaced with other content.

    Without this check, such a change would count as an ordinary edit.
    """
    reading, copy = draft.reading, old.copy
    is_file = stat.S_ISREG(copy.mode) and stat.S_ISREG(reading.mode)
    if not (is_file and draft.changed and (copy.fingerprint or reading.fingerprint)):
        return False
    # Skip a change that is known to remove work already, an edit tool's replacement (``exact``), and an undo or a
    # recovery (``restores``). Also skip a file that matches HEAD, or that the settings exclude from copying.
    if draft.undone or draft.cause.exact or draft.cause.restores or reading.clean or reading.excluded:
        return False
    if old.ignored and draft.cause.writer.is_guess:  # programs rewrite their databases all the time
        return False
    fingerprint = copy.fingerprint
    if not fingerprint and not old.pending and (content := blobs.get(copy.blob)):
        fingerprint = fingerprints.of_file(io.BytesIO(content), copy.size)
    try:
        with open_file(tree.full(reading.path)) as file:
            size = os.fstat(file.fileno()).st_size
            return bool(fingerprint) and fingerprints.is_replaced(fingerprint, copy.size, file, size)
    except OSError:
        return False


def _identity(reading: Reading) -> tuple[int, bytes | int]:
    """Return a key by which to recognise the file after a move: its size and its fingerprint.

    A file without a fingerprint is recognised by its modification time, which a move keeps.
    """
    return reading.size, reading.fingerprint or reading.stamp.modified_ns


def _follow_move(old: FileState, source: Draft, arrivals: dict[tuple[int, bytes | int], Draft]) -> None:
    """If the file has only moved to another path, record no loss, and pass its owners on to the new path."""
    target = arrivals.get((old.copy.size, old.copy.fingerprint or old.stamp.modified_ns))
    if target and target is not source:
        # ``whole`` is a pseudo-line for the whole content. As a returned hunk, it gives the new path to the old owners.
        target.returned.append(Undone(old.ownership.owners, (source.old.whole,)))
        source.undone, source.overwritten = [], False


def _is_agents_own(old: FileState, draft: Draft) -> bool:
    """Return true if an agent has changed something that only this agent owned.

    If an agent deletes its own scratch clone, that is not worth listing as a loss.
    """
    writer = draft.cause.writer
    return bool(writer.agents) and all(map(writer.overlaps, old.ownership.owners))

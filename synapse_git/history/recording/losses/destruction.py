"""Distinguish a change that destroys uncommitted work, such as a deletion or a reset, from an ordinary edit."""

from synapse_git.base import files
from synapse_git.history.recording.checkout.reading import Reading, may_be_from_git
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import recorded_content
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.file_owners import content_of
lazy from synapse_git.repo import running_hooks

# `git stash` resets the files within this time after it has made its entry.
_STASH_S = 2.0


def is_discard(reading: Reading, tree: WorkingTree) -> bool:
    """Return true if the file has gone back to its committed or staged version, as by `git checkout FILE`.

    A move of HEAD does not count. Nor does a stash or a commit's hook, which only put the changes aside.
    """
    if reading.old is None or reading.old.base != reading.base_key:
        return False
    is_checked_out = reading.stored is not None and tree.index_was_written(since=reading.changed_at)
    if not (reading.clean or (is_checked_out and may_be_from_git(reading, tree.objects))):
        return False
    was_stashed = files.written_at(f"{tree.common_dir}/logs/refs/stash") > reading.changed_at - _STASH_S
    return not (was_stashed or running_hooks.are_running(tree.root, tree.git_dir))


def is_destructive(reading: Reading, blobs: Blobs) -> bool:
    """Return true if the file was deleted, reset to HEAD or mostly replaced, or has only lost uncommitted lines."""
    # The file is missing.
    if not reading.mode:
        return True
    # The history has no record of the file, so it had no uncommitted changes to destroy.
    if reading.old is None:
        return False
    if reading.clean:
        return True
    old = recorded_content(reading.old, blobs).texts
    new = content_of(reading.stored, reading.mode).texts
    if old is None or new is None:
        # The lines cannot be compared, as in a binary file. It counts as replaced if it has lost over half of its size.
        return 2 * reading.size < reading.old.copy.size
    gone = set(old) - set(new)
    if 2 * len(gone) > len(set(old)):
        return True
    # The write has added no line, and at least one of the lines that it removed was uncommitted.
    lines = reading.old.ownership.with_text(old).lines or ()
    return set(new) <= set(old) and any(line.added_by and line.text in gone for line in lines)

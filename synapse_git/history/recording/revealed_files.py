"""Find the writer of a file that looks new, but was only hidden from the edit history until now.

The file may have been in a nested repository, or in ignored build output. Somebody who deletes the nested ``.git`` or
the ignore rule reveals such files, but has not written them.
"""

from synapse_git.base import files, repo_paths
from synapse_git.history.lines.writers import PERSON, Writer
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.recorder import Recorder
from synapse_git.repo.git_objects import GITLINK


def earlier_writer(recorder: Recorder, reading: Reading, synced_at: float) -> Writer | None:
    """Return the writer of a newly revealed file, or None if the file was not hidden.

    The file must be older than ``synced_at``, the last time at which the checkout's changes were recorded.
    """
    # A revealed file exists, but has neither an earlier record (``old``) nor a version in HEAD (``base``).
    if reading.old or reading.base or not reading.mode:
        return None
    tree, store = recorder.tree, recorder.store
    directories = [above for above in repo_paths.upwards(reading.path.rpartition("/")[0]) if above]
    checkouts = {worktree.root: worktree.id for worktree in store.worktrees_with_files()}
    for directory in directories:
        # Look for the file's record in the nested repository's own history, and else for that repository's record.
        nested_id = checkouts.get(tree.full(directory))
        state = store.file(nested_id, reading.path.removeprefix(f"{directory}/")) if nested_id else None
        directory_state = store.file(recorder.id, directory)
        if not state and directory_state and directory_state.copy.mode == GITLINK:
            state = directory_state
        if state:
            return min(state.ownership.owners, default=PERSON)  # the user sorts before all agents
    selection = tree.selection()
    was_left_out = any(selection.looks_rebuildable(tree.root, directory) for directory in directories)
    if was_left_out and not any(_was_moved(tree.full(directory), synced_at) for directory in directories):
        return PERSON
    return None


def _was_moved(directory: str, since: float) -> bool:
    """Return true if the directory was renamed since that Unix time.

    A rename updates a directory's change time, but not its modification time.
    """
    status = files.stat_or_none(directory)
    return status is not None and status.st_ctime >= since and status.st_ctime_ns != status.st_mtime_ns

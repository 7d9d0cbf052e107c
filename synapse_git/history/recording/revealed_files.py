"""Whose a file is that was there all along, but out of sight: in a nested repository, or in ignored build output.

Who removes the ``.git`` or the ignore rule has not written the files that this brings to light.
"""

from __future__ import annotations

import os
from contextlib import suppress

from synapse_git.base import repo_paths
from synapse_git.history.lines.writers import PERSON, Writer
from synapse_git.history.recording.checkout.reading import Reading
from synapse_git.history.recording.recorder import Recorder
from synapse_git.repo.git_objects import GITLINK


def earlier_writer(recorder: Recorder, reading: Reading, synced_at: float) -> Writer | None:
    """For a file that is older than the last sync. None unless it was out of sight then."""
    if reading.old or reading.base or not reading.mode:
        return None
    tree, store = recorder.tree, recorder.store
    directories = [above for above in repo_paths.upwards(reading.path.rpartition("/")[0]) if above]
    checkouts = {worktree.root: worktree.id for worktree in store.worktrees_with_files()}
    for directory in directories:
        inner = checkouts.get(tree.full(directory))
        state = store.file(inner, reading.path.removeprefix(f"{directory}/")) if inner else None
        outer = store.file(recorder.id, directory)
        if state := state or (outer if outer and outer.copy.mode == GITLINK else None):
            return min(state.ownership.owners, default=PERSON)  # the person sorts first
    selection = tree.selection()
    was_left_out = any(selection.looks_rebuildable(tree.root, directory) for directory in directories)
    if was_left_out and not any(_was_moved(tree.full(directory), synced_at) for directory in directories):
        return PERSON
    return None


def _was_moved(directory: str, since: float) -> bool:
    """A rename sets a directory's change time, and not its modification time."""
    with suppress(OSError):
        status = os.stat(directory)
        return status.st_ctime >= since and status.st_ctime_ns != status.st_mtime_ns
    return False

"""Carry out a planned undo: change the index and the files, and record the changes in the edit history.

Start at `carry_out`. Its order matters, because the process may be killed at any point. If the files were written
before the index, a repeated undo would find nothing in them, and the changes would stay staged.

Each `FileWrite` has the content to write (``target``, whose ``mode`` is 0 for a deletion) and the planned "step" that
it comes from. The "owners" of a line are the agents or the user who added or removed it.
"""

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.changes.uncommitted import worktree_files
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.check.plans import Plan
from synapse_git.changes.undo.model import steps as undo_steps
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import (
    KeptChange,
    Unstaged,
)
from synapse_git.changes.undo.write import moved_back, recording, uncovering
from synapse_git.changes.undo.write.preparing import FileWrite, Prepared, failed
from synapse_git.changes.undo.write.unstaging import Unstaging
from synapse_git.history.recording import pending_undos
from synapse_git.history.recording.recorder import CauseOf, Recorder
from synapse_git.history.storage.replacing import PathSnapshot, Replacer


class Written(NamedTuple):
    """The outcome of writing an undo.

    Attributes:
        id: the id of the undo.
        paths: the files that were written or deleted.
        failures: the files that could not be written.
        unstaged: the staged versions that were backed up, because they had lines that the file did not.
        uncovered: the paths that Git no longer ignores.
    """

    id: str
    paths: set[str]
    failures: Sequence[KeptChange]
    unstaged: Sequence[Unstaged]
    uncovered: Sequence[str]


def carry_out(recorder: Recorder, work: CheckoutChanges, plan: Plan, prepared: Prepared, cause_of: CauseOf) -> Written:
    """Write the planned files and the index, and record the undo.

    The caller holds `index.locked`. Raises: CheckoutError, OSError.
    """
    choice, request = plan.choice, plan.choice.request
    undo_id = os.urandom(4).hex()
    # Work out the history entries and the new owners now, while the history still describes the files before the undo.
    targets, announced, steps_with_owners = {}, {}, {}
    for write in prepared.writes:
        step, path = write.step, write.step.path
        targets[path] = write.target
        announced[path] = recording.describe(write, choice, undo_id)
        steps_with_owners[path] = recording.with_exact_owners(
            work, step, prepared.files.get(path), request, announced[path].cause
        )
    # Undoing a change to .gitignore may expose ignored files, so list them before anything is written.
    were_ignored = uncovering.at_risk(work, targets)

    unstaging = Unstaging(work, prepared.files, prepared.staged, choice.strip, request)
    # Undoing the resolution of a merge conflict puts the conflict markers back into the file. Leave the resolution
    # staged. Otherwise the next commit would have the markers, or lack one side of the merge.
    steps_to_unstage = [write.step for write in prepared.writes if write.step.path not in plan.with_markers]
    unstaging.begin(steps_to_unstage, targets, plan.trails)

    # If the process is killed between two writes, the announcement lets the next one record them as an undo, and not as
    # ordinary edits.
    pending_undos.announce(work.store, work.worktree, [*announced.values()])
    failures: list[KeptChange] = []
    written = _write(work, prepared.writes, request.kept_directories, failures)
    recorder.record_undo([announced[step.path] for step in written], cause_of)

    # A step has no `state` if its file had no uncommitted changes. But if b.py had some, and goes back to the name a.py
    # (`moves_to`), then a.py takes them over, and does not count as clean.
    rename_targets = {step.moves_to for step in written if step.state}
    # The `relabels` are steps that change only a file's owners, and not its content.
    for step in (*written, *prepared.relabels):
        was_clean = not step.state and step.path not in rename_targets
        recording.set_owners(work, steps_with_owners.get(step.path, step), request.acting, was_clean=was_clean)

    paths = {step.path for step in written}
    moved_back.forget(work, paths, prepared.files)
    unstaging.end(paths)
    unstaging.mark_entries(paths)
    uncovered = uncovering.give_to_person(recorder, work, were_ignored, cause_of)
    backed_up = [Unstaged(path, at) for path, at in sorted(unstaging.kept_at.items()) if path in paths]
    return Written(undo_id, paths, failures, backed_up, uncovered)


def _write(
    work: CheckoutChanges, writes: Sequence[FileWrite], kept_directories: Sequence[str], failures: list[KeptChange]
) -> list[UndoStep]:
    """Write the files, and return the steps that succeeded. Errors are appended to ``failures``."""
    written = []
    with Replacer(work.store.folder) as replacer:
        # Deletions come first: the file `a` can only be restored once `a/b` is gone. `standing` is what should be at
        # the path. If somebody has saved the file since, the write fails. `model` gives the permissions.
        for step, standing, _, target, model in sorted(writes, key=lambda write: bool(write.target.mode)):
            try:
                if target.mode:
                    worktree_files.write(replacer, work.tree, step.path, standing, target, model)
                else:
                    worktree_files.delete(replacer, work.tree, step.path, standing, kept_directories)
            except OSError as error:
                failures.append(failed(step, error))
            else:
                written.append(step)
        # The undo of `mv a.py b.py` deletes b.py and writes a.py. If only the deletion has succeeded, put b.py back.
        paths = {step.path for step in written}
        for write in writes:
            step = write.step
            if step.moves_to and step.path in paths and step.moves_to not in paths and _put_back(work, replacer, write):
                written.remove(step)
    return written


def _put_back(work: CheckoutChanges, replacer: Replacer, deletion: FileWrite) -> bool:
    """Recreate a file that this undo has just deleted. Return true on success."""
    with suppress(OSError):
        if content := undo_steps.load(work, deletion.copy):
            worktree_files.write(replacer, work.tree, deletion.step.path, PathSnapshot(), content, deletion.copy)
            return True
    return False

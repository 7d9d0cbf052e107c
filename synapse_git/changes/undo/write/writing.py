"""Carry out a planned undo: change the index and the files, and record the changes in the edit history."""

from __future__ import annotations

import os
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.changes.uncommitted import worktree_files
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.undo.check.plans import Plan
from synapse_git.changes.undo.model import steps as undo_steps
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import (
    KeptChange,
    Unstaged,
)
from synapse_git.changes.undo.write import recording, uncovering
from synapse_git.changes.undo.write.preparing import FileWrite, Prepared, failed
from synapse_git.changes.undo.write.unstaging import Unstaging
from synapse_git.history.recording import pending_undos
from synapse_git.history.recording.recorder import CauseOf, Recorder
from synapse_git.history.storage.replacing import PathSnapshot, Replacer


class Written(NamedTuple):
    """The outcome of writing an undo.

    Attributes:
        id: the id of the undo.
        failures: the files that could not be written.
        unstaged: the staged versions that were backed up, because they had lines that the file did not.
        uncovered: the paths that Git no longer ignores.
    """

    id: str
    paths: set[str]
    failures: Sequence[KeptChange]
    unstaged: Sequence[Unstaged]
    uncovered: Sequence[str]


def carry_out(recorder: Recorder, work: Work, plan: Plan, prepared: Prepared, cause_of: CauseOf) -> Written:
    """Write the planned files and the index, and record the undo.

    The caller holds `index.locked`. Raises: CheckoutError, OSError.
    """
    choice, request = plan.choice, plan.choice.request
    undo_id = os.urandom(4).hex()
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
    failures: list[KeptChange] = []
    pending_undos.announce(work.store, work.worktree, [*announced.values()])
    written = _write(work, prepared.writes, request.kept_directories, failures)
    recorder.record_undo([announced[step.path] for step in written], cause_of)
    rename_targets = {step.moves_to for step in written if step.state}
    for step in (*written, *prepared.relabels):
        # A step has no `state` if its file equalled HEAD's version. A rename brings the other path's changes with it.
        was_clean = not step.state and step.path not in rename_targets
        recording.set_owners(work, steps_with_owners.get(step.path, step), request.acting, was_clean=was_clean)
    paths = {step.path for step in written}
    unstaging.end(paths)
    unstaging.mark_entries(paths)
    uncovered = uncovering.give_to_person(recorder, work, were_ignored, cause_of)
    backed_up = [Unstaged(path, at) for path, at in sorted(unstaging.kept_at.items()) if path in paths]
    return Written(undo_id, paths, failures, backed_up, uncovered)


def _write(
    work: Work, writes: Sequence[FileWrite], kept_directories: Sequence[str], failures: list[KeptChange]
) -> list[UndoStep]:
    """Write the files, and return the steps that succeeded. Errors are appended to ``failures``."""
    written = []
    with Replacer(work.store.folder) as replacer:
        # Deletions come first, since a directory may have replaced a file.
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
        # Undoing a rename deletes the file under its new name, and writes it under its old name. If only the deletion
        # has succeeded, put the file back under its new name.
        paths = {step.path for step in written}
        for write in writes:
            step = write.step
            if step.moves_to and step.path in paths and step.moves_to not in paths and _put_back(work, replacer, write):
                written.remove(step)
    return written


def _put_back(work: Work, replacer: Replacer, deletion: FileWrite) -> bool:
    """Recreate a file that this undo has just deleted. Return true on success."""
    with suppress(OSError):
        if content := undo_steps.load(work, deletion.copy):
            worktree_files.write(replacer, work.tree, deletion.step.path, PathSnapshot(), content, deletion.copy)
            return True
    return False

"""Gather everything that an undo needs before it writes the first file.

Each file needs a backup in the edit history, and its new content in "worktree form": with Git's filters and line
endings applied, as in a checkout. `complete_copies` runs before the undo is planned, and `prepare` runs afterwards.

A file can have two forms. With `core.autocrlf`, a.txt has CRLF in the worktree, and LF as Git stores it. The history's
record of a changed file (its ``state``) has the id of the first content in ``copy.blob``, and the id of the second in
``stored``. ``stored`` is '' if the two are equal. A ``mode`` of 0 stands for a missing file.
"""

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted import worktree_files
from synapse_git.changes.uncommitted.checkout_work import Blob, CheckoutChanges, FileWork
from synapse_git.changes.undo.check.plans import Plan
from synapse_git.changes.undo.model.steps import UndoStep, is_kept
from synapse_git.changes.undo.request import (
    KeptChange,
    UndoRequest,
)
from synapse_git.history.recording.checkout.working_tree import git_mode
from synapse_git.history.recording.recorder import CauseOf, Recorder
from synapse_git.history.recovery import backups
from synapse_git.history.storage import replacing
from synapse_git.history.storage.records import Copy, EntryKind
from synapse_git.history.storage.replacing import ConcurrentWrite, PathSnapshot
from synapse_git.repo.git_objects import GITLINK, TreeEntry


class FileWrite(NamedTuple):
    """One file that is ready to be written.

    Attributes:
        step: the planned write. Its ``state`` is the history's record of the file, or None if the file equals HEAD's
            version. Its ``target`` may still be in Git's form, or be None for HEAD's version.
        standing: a snapshot of what is at the path now.
        copy: the history's copy of that file.
        target: the new content, in worktree form.
        model: the copy whose permissions the written file gets.
    """

    step: UndoStep
    standing: PathSnapshot
    copy: Copy
    target: Blob
    model: Copy


class Prepared(NamedTuple):
    """The steps of an undo, sorted by what can be done with them.

    Attributes:
        relabels: the steps that leave the content alone, and change only who is recorded as a line's writer.
        obstacles: the files that cannot be written.
        files: by path, the changed files before the undo.
        staged: by path, the index entries before the undo.
    """

    writes: Sequence[FileWrite]
    relabels: Sequence[UndoStep]
    obstacles: Sequence[KeptChange]
    files: Mapping[str, FileWork]
    staged: Mapping[str, TreeEntry]


def complete_copies(recorder: Recorder, work: CheckoutChanges, request: UndoRequest, cause_of: CauseOf) -> None:
    """Store the copies of files that are missing from the history, or damaged. Raises: CheckoutError.

    Call this before planning the undo, because the planner reads only the history.
    """
    _copy_large_files(recorder, work, request, cause_of)
    _repair_copies(work, request)


def prepare(recorder: Recorder, work: CheckoutChanges, plan: Plan, cause_of: CauseOf) -> Prepared:
    """Back up each file of the plan, and compute its new content. Raises: CheckoutError."""
    request = plan.choice.request
    with index.private_copy(work.tree) as real:
        staged = real.entries([step.path for step in plan.steps])
    files = {step.path: file for step in plan.steps if (file := work.file(step.path))}
    changing, relabels, obstacles = [], [], []
    for step in plan.steps:
        # An index entry with mode 0 stands for an unresolved conflict.
        if step.path in staged and not staged[step.path].mode:
            obstacles.append(KeptChange(step.path, "conflict"))
        elif step.state and not is_kept(step.state.copy) and not request.force:
            # The file differs from HEAD, but the history has no copy of this content, as for a very large file.
            obstacles.append(KeptChange(step.path, "no_copy"))
        elif _only_relabels(step, files.get(step.path)):
            relabels.append(step)
        else:
            changing.append(step)
    earlier_copies = {step.path: _copy_before_writer(work, step.path, request, plan.choice.since) for step in changing}
    writes = _backed_up_writes(work, changing, files, earlier_copies, obstacles)
    writes = _without_newly_changed(recorder, writes, cause_of, obstacles)
    return Prepared(writes, relabels, obstacles, files, staged)


def failed(step: UndoStep, error: OSError) -> KeptChange:
    return KeptChange(step.path, "failed", detail=error.strerror or str(error))


def _copy_large_files(recorder: Recorder, work: CheckoutChanges, request: UndoRequest, cause_of: CauseOf) -> None:
    """Copy the writer's large files now. The history otherwise copies such a file only if a tool call names it."""
    files = (file for file in work.files(request.pathspecs) if any(map(request.selects, file.owners)))
    # `pending` is set if the history has recorded the change, but has no copy of the content.
    for paths in index.batches([file.path for file in files if file.state.pending]):
        # `named` treats the files as if a tool call had named them, so they are copied up to a higher size limit.
        recorder.record(paths, cause_of, named=paths)


def _repair_copies(work: CheckoutChanges, request: UndoRequest) -> None:
    """Store missing or damaged copies again, from the files in the worktree.

    The record of who wrote each line is useless without the text. A file that has not changed since it was recorded
    still has that text.
    """
    blobs = work.store.blobs
    for file in work.files(request.pathspecs):
        state, full = file.state, work.tree.full(file.path)
        blob_ids = filter(None, (state.copy.blob, state.stored))
        # There is nothing to repair if no copy has been made (`pending`), or if the path is a submodule (`GITLINK`).
        if state.pending or state.copy.mode == GITLINK or all(map(blobs.is_intact, blob_ids)):
            continue
        # If this fails, `prepare` will leave the file alone.
        with suppress(OSError):
            backups.keep(blobs, full, replacing.snapshot(full))
            # That has stored the file as it is now. Copies are named by their content, so `copy.blob` is readable again
            # if the file is unchanged. Then rebuild Git's form from it. `as_stored` omits a file that Git would not
            # convert.
            if state.stored and (content := blobs.get(state.copy.blob)):
                blobs.put(work.tree.as_stored({file.path: content}).get(file.path, content))


def _only_relabels(step: UndoStep, file: FileWork | None) -> bool:
    """Return true if the step would give the file the mode and content that it already has."""
    # `file.content` is in Git's form. A `raw` target is in worktree form, so the two cannot be compared.
    return file is not None and not step.raw and step.target == Blob(file.mode, file.content)


def _copy_before_writer(work: CheckoutChanges, path: str, request: UndoRequest, since: float) -> Copy | None:
    """Return the copy of the file from before the writer's latest unbroken series of changes after ``since``.

    The undo takes the permissions and line endings from this copy. If a.txt had CRLF, and the agent rewrote it with LF,
    it gets CRLF again. Return None if there is no such copy.
    """
    copy = None
    for stored in work.store.entries_of(work.worktree, path):
        entry = stored.entry
        if entry.at < since or entry.kind is EntryKind.UNDO or not request.selects(entry.writer):
            break
        # Entries come newest first. `before` is None if the file equalled HEAD's version.
        copy = entry.before
    return copy if copy and copy.mode else None


def _backed_up_writes(
    work: CheckoutChanges,
    steps: Sequence[UndoStep],
    files: Mapping[str, FileWork],
    earlier_copies: Mapping[str, Copy | None],
    obstacles: list[KeptChange],
) -> list[FileWrite]:
    """Return a write for each step whose file is still as recorded, and has a copy that can be read back.

    The other steps are appended to ``obstacles``.
    """
    targets = _in_worktree_form(work, steps, files, earlier_copies)
    writes = []
    for step in steps:
        file, target = files.get(step.path), targets[step.path]
        try:
            standing, copy = _back_up(work, step)
        except OSError as error:
            obstacles.append(failed(step, error))
            continue
        model = earlier_copies[step.path] or copy
        if not earlier_copies[step.path] and file and file.mode == target.mode != git_mode(copy.mode):
            # Say core.fileMode is off, and run.sh is 644 in HEAD but 755 on disk. Git sees no change of mode, so
            # `file.mode` is 644, and so is the planned `target.mode`. Only `copy.mode` has the 755. The undo is not
            # meant to change the mode, so keep the one on disk.
            target = target._replace(mode=git_mode(copy.mode))
        writes.append(FileWrite(step, standing, copy, target, model))
    return writes


def _back_up(work: CheckoutChanges, step: UndoStep) -> tuple[PathSnapshot, Copy]:
    """Back up the file that is at the step's path now. Return its snapshot and its copy. Raises: OSError."""
    full, state = work.tree.full(step.path), step.state
    # If the path reaches another file, through a symlink or by letter case, treat it as having no file.
    standing = PathSnapshot() if work.tree.is_alias(step.path) else replacing.snapshot(full)
    # A turn (an agent's work on one prompt) may have left the file equal to HEAD's version. The history keeps no copy
    # of such a file, so describe the copy from the snapshot.
    copy = state.copy if state else Copy(standing.mode, standing.size, standing.blob, time.time())
    # Refuse if somebody has saved the file since it was recorded. Without a kept copy, there is no content to compare.
    if not work.is_as_recorded(step.path, state) or (is_kept(copy) and copy.blob != standing.blob):
        raise ConcurrentWrite
    if copy.mode and is_kept(copy):
        backups.keep(work.store.blobs, full, standing)
    return standing, copy


def _without_newly_changed(
    recorder: Recorder, writes: Sequence[FileWrite], cause_of: CauseOf, obstacles: list[KeptChange]
) -> list[FileWrite]:
    """Drop the writes to files that were clean when the undo was planned, but have been saved since.

    `_back_up` cannot detect such a save, because a clean file has no record to compare with. The dropped writes are
    appended to ``obstacles``. If a file is saved after this check, it differs from its snapshot, and `Replacer` notices
    that.
    """
    for paths in index.batches([write.step.path for write in writes if write.step.state is None]):
        recorder.record(paths, cause_of)
    unchanged = []
    for write in writes:
        if write.step.state is None and recorder.store.file(recorder.id, write.step.path):
            obstacles.append(failed(write.step, ConcurrentWrite()))
        else:
            unchanged.append(write)
    return unchanged


def _in_worktree_form(
    work: CheckoutChanges,
    steps: Sequence[UndoStep],
    files: Mapping[str, FileWork],
    earlier_copies: Mapping[str, Copy | None],
) -> dict[str, Blob]:
    """Return the new content of each step's file, by path. Git converts the contents that need it."""
    ready: dict[str, Blob] = {}
    to_convert: dict[str, TreeEntry | Blob] = {}
    line_ending_models: dict[str, bytes] = {}
    for step in steps:
        file, target, copy = files.get(step.path), step.target, earlier_copies[step.path]
        # `step.raw` means that `target` is already in worktree form, like a copy from the history. Any other target is
        # in Git's form, and gets the line endings of `model`: the file from before the writer's changes.
        model = work.store.blobs.get(copy.blob) if copy and copy.blob and not step.raw else None
        if model:
            line_ending_models[step.path] = model
        if target is None:
            # The file goes back to HEAD's version, or is deleted if HEAD has none.
            ready[step.path] = Blob(0, b"")
            # `file.base` is the file's entry in HEAD. Its converted content replaces the deletion in the result.
            if file and file.base:
                to_convert[step.path] = file.base
        elif step.raw or file is None or (file.mode and not file.state.stored and b"\r\n" not in (model or b"")):
            # The target is written as it is in three cases:
            # - It is `raw`.
            # - `file` is None: the path has no uncommitted changes, or Git ignores or hides them.
            # - The file exists, Git stores it as it is on disk (no `stored`), and `model` has no CRLF. If the writer
            #   has turned a CRLF file into LF under `core.autocrlf`, only `model` shows that CRLF must come back.
            ready[step.path] = target
        else:
            to_convert[step.path] = target
    return ready | worktree_files.checked_out(work.tree, to_convert, line_ending_models)

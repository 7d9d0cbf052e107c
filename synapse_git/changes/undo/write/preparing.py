"""Get all that the writes need before the first one: a copy of each file, and its target in the worktree's form."""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted import worktree_files
from synapse_git.changes.uncommitted.checkout_work import Blob, FileWork, Work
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
    """``standing``, whose copy is ``copy``, becomes ``target``, with the permissions of ``model``."""

    step: UndoStep
    standing: PathSnapshot
    copy: Copy
    target: Blob
    model: Copy


class Prepared(NamedTuple):
    """``relabels``: the steps that change only line owners. ``obstacles``: the files that cannot be written.

    ``files``, ``staged``: the changed files and their index entries before the undo, by path.
    """

    writes: Sequence[FileWrite]
    relabels: Sequence[UndoStep]
    obstacles: Sequence[KeptChange]
    files: Mapping[str, FileWork]
    staged: Mapping[str, TreeEntry]


def complete_copies(recorder: Recorder, work: Work, request: UndoRequest, cause_of: CauseOf) -> None:
    """Call it before planning, which reads only the history. Raises: CheckoutError."""
    _copy_large_files(recorder, work, request, cause_of)
    _repair_copies(work, request)


def prepare(recorder: Recorder, work: Work, plan: Plan, cause_of: CauseOf) -> Prepared:
    """Raises: CheckoutError."""
    request = plan.choice.request
    with index.private_copy(work.tree) as real:
        staged = real.entries([step.path for step in plan.steps])
    files = {step.path: file for step in plan.steps if (file := work.file(step.path))}
    changing, relabels, obstacles = [], [], []
    for step in plan.steps:
        if step.path in staged and not staged[step.path].mode:
            obstacles.append(KeptChange(step.path, "conflict"))
        elif step.state and not is_kept(step.state.copy) and not request.force:
            obstacles.append(KeptChange(step.path, "no_copy"))
        elif _only_relabels(step, files.get(step.path)):
            relabels.append(step)
        else:
            changing.append(step)
    earlier = {step.path: _before_writer(work, step.path, request, plan.choice.since) for step in changing}
    writes = _with_copies(work, changing, files, earlier, obstacles)
    writes = _without_newly_changed(recorder, writes, cause_of, obstacles)
    return Prepared(writes, relabels, obstacles, files, staged)


def failed(step: UndoStep, error: OSError) -> KeptChange:
    return KeptChange(step.path, "failed", detail=error.strerror or str(error))


def _copy_large_files(recorder: Recorder, work: Work, request: UndoRequest, cause_of: CauseOf) -> None:
    """The history copies a large file only when a call names it."""
    files = (file for file in work.files(request.pathspecs) if any(map(request.selects, file.owners)))
    for paths in index.batches([file.path for file in files if file.state.pending]):
        recorder.record(paths, cause_of, paths)


def _repair_copies(work: Work, request: UndoRequest) -> None:
    """The line owners mean nothing without the text. A file that is still as recorded can supply it again."""
    blobs = work.store.blobs
    for file in work.files(request.pathspecs):
        state, full = file.state, work.tree.full(file.path)
        wanted = filter(None, (state.copy.blob, state.stored))
        if state.pending or state.copy.mode == GITLINK or all(map(blobs.is_intact, wanted)):
            continue
        with suppress(OSError):  # `prepare` then leaves the file
            backups.keep(blobs, full, replacing.snapshot(full))
            if state.stored and (content := blobs.get(state.copy.blob)):
                blobs.put(work.tree.as_stored({file.path: content}).get(file.path, content))


def _only_relabels(step: UndoStep, file: FileWork | None) -> bool:
    return file is not None and not step.raw and step.target == Blob(file.mode, file.content)


def _before_writer(work: Work, path: str, request: UndoRequest, since: float) -> Copy | None:
    """The file before the writer's latest changes in a row since that time. It has the permissions and line ends."""
    copy = None
    for stored in work.store.entries_of(work.worktree, path):
        entry = stored.entry
        if entry.at < since or entry.kind is EntryKind.UNDO or not request.selects(entry.writer):
            break
        copy = entry.before
    return copy if copy and copy.mode else None


def _with_copies(
    work: Work,
    steps: Sequence[UndoStep],
    files: Mapping[str, FileWork],
    earlier: Mapping[str, Copy | None],
    left: list[KeptChange],
) -> list[FileWrite]:
    """The steps whose files are as recorded, and have a copy that can be read back."""
    targets = _in_worktree_form(work, steps, files, earlier)
    writes = []
    for step in steps:
        file, target = files.get(step.path), targets[step.path]
        try:
            standing, copy = _copy(work, step)
        except OSError as error:
            left.append(failed(step, error))
            continue
        model = earlier[step.path] or copy
        if not earlier[step.path] and file and file.mode == target.mode != git_mode(copy.mode):
            target = target._replace(mode=git_mode(copy.mode))  # with core.fileMode off, Git's mode says nothing
        writes.append(FileWrite(step, standing, copy, target, model))
    return writes


def _copy(work: Work, step: UndoStep) -> tuple[PathSnapshot, Copy]:
    """What stands there, and its copy. Raises: OSError."""
    full, state = work.tree.full(step.path), step.state
    standing = PathSnapshot() if work.tree.is_alias(step.path) else replacing.snapshot(full)
    # A turn may have left a file as HEAD has it, and the history keeps no copy of those.
    copy = state.copy if state else Copy(standing.mode, standing.size, standing.blob, time.time())
    if not work.is_as_recorded(step.path, state) or (is_kept(copy) and copy.blob != standing.blob):
        raise ConcurrentWrite
    if copy.mode and is_kept(copy):
        backups.keep(work.store.blobs, full, standing)
    return standing, copy


def _without_newly_changed(
    recorder: Recorder, writes: Sequence[FileWrite], cause_of: CauseOf, left: list[KeptChange]
) -> list[FileWrite]:
    """Leave the files that were clean for the plan, and were saved since. They have no record for `_copy` to compare.

    A save after this check differs from the snapshot, which the replacer notices.
    """
    for paths in index.batches([write.step.path for write in writes if write.step.state is None]):
        recorder.record(paths, cause_of)
    unchanged = []
    for write in writes:
        if write.step.state is None and recorder.store.file(recorder.id, write.step.path):
            left.append(failed(write.step, ConcurrentWrite()))
        else:
            unchanged.append(write)
    return unchanged


def _in_worktree_form(
    work: Work, steps: Sequence[UndoStep], files: Mapping[str, FileWork], earlier: Mapping[str, Copy | None]
) -> dict[str, Blob]:
    ready: dict[str, Blob] = {}
    for_git: dict[str, TreeEntry | Blob] = {}
    models: dict[str, bytes] = {}
    for step in steps:
        file, target, copy = files.get(step.path), step.target, earlier[step.path]
        model = work.store.blobs.get(copy.blob) if copy and copy.blob and not step.raw else None
        models |= {step.path: model} if model else {}
        if target is None:
            ready[step.path] = Blob(0, b"")
            for_git |= {step.path: file.base} if file and file.base else {}
        elif step.raw or file is None or (file.mode and not file.state.stored and b"\r\n" not in (model or b"")):
            ready[step.path] = target
        else:
            for_git[step.path] = target
    return ready | worktree_files.checked_out(work.tree, for_git, models)

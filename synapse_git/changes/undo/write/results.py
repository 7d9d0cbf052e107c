"""Report what an undo has done to each file, or would do in a dry run. Functions may raise `CheckoutError`."""

from __future__ import annotations

import os
from collections.abc import Sequence

from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import Work, names_of
from synapse_git.changes.undo.check.plans import Plan
from synapse_git.changes.undo.model import steps as undo_steps
from synapse_git.changes.undo.model.steps import UndoStep, is_kept
from synapse_git.changes.undo.request import (
    Done,
    Preview,
    Result,
)
from synapse_git.changes.undo.write.preparing import FileWrite
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.secret_names import is_named_like_secret
from synapse_git.repo import refs


def done(work: Work, writes: Sequence[FileWrite], plan: Plan) -> list[Done]:
    """Describe each file after the undo. ``writes`` are the writes that succeeded."""
    files = []
    for write in sorted(writes, key=lambda write: write.step.path):
        path = write.step.path
        files.append(_done(plan, write.step, _result(work, path), write.copy, _writers(work, path)))
    return files


def preview(work: Work, writes: Sequence[FileWrite], plan: Plan) -> Preview:
    """Describe what the writes would do, with a patch. It omits ignored files, and new ones that may be secret."""
    done, old_and_new, head = [], {}, refs.head(work.tree.git_dir)
    ignored = work.tree.ignored([write.step.path for write in writes if write.step.state is None])
    for step, _, copy, target, _ in sorted(writes, key=lambda write: write.step.path):
        base = index.file_at(work.tree, head, step.path)
        is_ignored = step.state.ignored if step.state else step.path in ignored and not base
        is_clean = base and base.mode == target.mode and (step.target is None or has_content(base, target.content))
        result: Result = "clean" if is_clean else "modified"
        if is_ignored:
            result = "restored"
        done.append(_done(plan, step, result if target.mode else "deleted", copy))
        # Also omit the files marked assume-unchanged or skip-worktree, and those whose current content was not kept.
        may_be_secret = is_ignored or (not base and is_named_like_secret(step.path))
        if not may_be_secret and not work.is_hidden(step.path) and (current := undo_steps.load(work, copy)):
            old_and_new[step.path] = current, target
    return Preview(done, patches.between(work.tree, old_and_new, patches.TO_READ))


def _done(plan: Plan, step: UndoStep, result: Result, copy: Copy, writers: Sequence[str] | None = None) -> Done:
    path, is_committed = step.path, step.is_committed and result != "clean"
    moved_to = step.moves_to if result == "deleted" and step.moves_to != path else ""
    return Done(
        path,
        result,
        is_kept(copy),
        writers,
        path in plan.guessed,
        path in plan.with_markers,
        is_committed,
        moved_to,
        step.kept_imports,
    )


def _result(work: Work, path: str) -> Result:
    full = work.tree.full(path)
    # The undo may have restored a directory in place of the file.
    is_file = os.path.islink(full) or os.path.isfile(full)
    # An alias is a path that reaches another file, through a symlink or by letter case.
    if not is_file or work.tree.is_alias(path):
        return "deleted"
    state = work.store.file(work.worktree, path)
    # The edit history has a state only for a file that differs from HEAD.
    if state is None:
        return "clean"
    return "restored" if state.ignored else "modified"


def _writers(work: Work, path: str) -> list[str]:
    state = work.store.file(work.worktree, path)
    return names_of(state.ownership.owners) if state and not state.ignored else []

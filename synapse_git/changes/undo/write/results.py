"""Report what an undo has done to each file, or would do in a dry run. Functions may raise `CheckoutError`."""

import os
from collections.abc import Sequence

from synapse_git.changes.plumbing import index
from synapse_git.changes.uncommitted import patches
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, names_of
from synapse_git.changes.undo.check.plans import Plan
from synapse_git.changes.undo.model import steps as undo_steps
from synapse_git.changes.undo.model.steps import is_kept
from synapse_git.changes.undo.request import Done, Preview, Result
from synapse_git.changes.undo.write.preparing import FileWrite
from synapse_git.history.recording.checkout.reading import has_content
from synapse_git.history.storage.secret_names import is_named_like_secret
from synapse_git.repo import refs


def done(work: CheckoutChanges, writes: Sequence[FileWrite], plan: Plan) -> list[Done]:
    """Describe each file after the undo. ``writes`` are the writes that succeeded."""
    by_path = sorted(writes, key=lambda write: write.step.path)
    return [_done(plan, write, _result(work, write.step.path), _writers(work, write.step.path)) for write in by_path]


def preview(work: CheckoutChanges, writes: Sequence[FileWrite], plan: Plan) -> Preview:
    """Describe what the writes would do, with a patch. It omits ignored files, and new ones that may be secret."""
    done, old_and_new, head = [], {}, refs.head(work.tree.git_dir)
    # `step.state` is the history's record of a file that differs from HEAD, and says whether Git ignores the file. For
    # a path without a record, ask Git for the ignore rules.
    ignored = work.tree.ignored([write.step.path for write in writes if write.step.state is None])
    for write in sorted(writes, key=lambda write: write.step.path):
        # `new` is what the undo would write to the worktree. Its mode is 0 if the undo would delete the file.
        step, new = write.step, write.target
        in_head = index.file_at(work.tree, head, step.path)
        # An ignore rule does not apply to a file that HEAD has.
        is_ignored = step.state.ignored if step.state else step.path in ignored and not in_head
        # `step.target` is the version that was planned, where None stands for HEAD's. Such a file needs no comparison
        # of contents, and could fail one: with `core.autocrlf`, `new` has CRLF where HEAD has LF.
        is_clean = in_head and in_head.mode == new.mode and (step.target is None or has_content(in_head, new.content))
        result: Result = "clean" if is_clean else "modified"
        if is_ignored:
            result = "restored"
        done.append(_done(plan, write, result if new.mode else "deleted"))
        # Also omit the files marked assume-unchanged or skip-worktree, and those whose current content was not kept.
        may_be_secret = is_ignored or (not in_head and is_named_like_secret(step.path))
        if not may_be_secret and not work.is_hidden(step.path) and (current := undo_steps.load(work, write.copy)):
            old_and_new[step.path] = current, new
    return Preview(done, patches.between(work.tree, old_and_new, patches.TO_READ))


def _done(plan: Plan, write: FileWrite, result: Result, writers: Sequence[str] | None = None) -> Done:
    """Describe one file. ``write.copy`` is the version that the undo replaces. ``writers`` is None in a dry run."""
    step, path = write.step, write.step.path
    # The undo of `mv a.py b.py` deletes b.py, and the `moves_to` of that step is a.py.
    moved_to = step.moves_to if result == "deleted" and step.moves_to != path else ""
    return Done(
        path=path,
        result=result,
        kept=is_kept(write.copy),  # the history has the replaced version, so `recover` can bring it back
        writers=writers,
        guessed=path in plan.guessed,  # some undone changes are only probably the writer's
        conflict_markers=path in plan.with_markers,  # the undo brings conflict markers back
        # `is_committed` says that HEAD may have some of the undone changes. If the file equals HEAD's version after the
        # undo, HEAD does not have them.
        committed=step.is_committed and result != "clean",
        moved_to=moved_to,
        kept_imports=step.kept_imports,  # the names whose imports stay, because other changes need them
    )


def _result(work: CheckoutChanges, path: str) -> Result:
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


def _writers(work: CheckoutChanges, path: str) -> list[str]:
    state = work.store.file(work.worktree, path)
    return names_of(state.ownership.owners) if state and not state.ignored else []

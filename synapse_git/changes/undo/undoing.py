"""Take changes out of a checkout and its index: plan the undo, and write it unless there is an obstacle.

An obstacle is a reason to refuse the whole undo. Say the agent Ana added `def total():`, and Ben has added a call of
it. The undo of Ana's change then writes nothing, and its result lists Ben's call in ``left``, the changes that stay.

The changes are those of one "writer" (an agent or the user), or of some "turns" (an agent's work on one prompt each).
"""

from collections.abc import Callable, Sequence

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.changes.separability import unchecked
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo import planning
from synapse_git.changes.undo.check import others_lines
from synapse_git.changes.undo.check.plans import Plan
from synapse_git.changes.undo.decide import ignored_files
from synapse_git.changes.undo.held_lines import CheckTargets
from synapse_git.changes.undo.request import (
    MAY_HAVE_CHANGED,
    KeptChange,
    Preview,
    UndoRequest,
    UndoResult,
)
from synapse_git.changes.undo.write import preparing, results, writing
from synapse_git.history.recording.recorder import CauseOf, Recorder

_LOCK_PATIENCE_S = 3.0

RequireYes = Callable[[Sequence[str]], None]
"""A callback that gets the paths in which a forced undo would remove the user's lines.

It raises an exception unless the user has approved that.
"""


def undo(
    recorder: Recorder,
    request: UndoRequest,
    cause_of: CauseOf,
    require_yes: RequireYes | None = None,
    accepts: Callable[[UndoResult], bool] | None = None,
    *,
    check_targets: CheckTargets = lambda *_: None,
    before_writing: Callable[[], None] = lambda: None,
) -> UndoResult:
    """Plan an undo and write it. If there is an obstacle, write nothing, unless the undo is forced.

    Args:
        recorder: records the checkout's edit history. Nobody else may use it during this call.
        cause_of: says who made any other change that is recorded meanwhile.
        require_yes: checks for the user's approval. Pass it if an agent has asked for the undo.
        accepts: gets the result of a dry run, and returns True to go ahead. Otherwise that result is returned. This
            saves planning twice.
        check_targets: gets the planned content of the files, and can stop the undo by raising.
        before_writing: called just before the first write.

    Raises: CheckoutError, UsageError.
    """
    work = CheckoutChanges.of(recorder)
    # If a.py changed while commands of both Ana and Ben ran, and Ana's undo names a.py, that change counts as hers. A
    # change that may be the user's stays uncertain.
    work.take_uncertain([request.writer], request.pathspecs, with_doubtful=False)
    # If an agent moves its changes to another worktree, the user's corrections of those lines go with them.
    if request.is_move and request.actor:
        work.take_corrections(request.selects)
    with index.locked(work.tree, _LOCK_PATIENCE_S):
        preparing.complete_copies(recorder, work, request, cause_of)
        plan = planning.plan(work, request)
        outcome = _outcome_so_far(work, request, plan)
        # `undo --patch` first only lists the changes, to ask about each.
        if request.lists_changes:
            return outcome._replace(left=_sorted([*plan.obstacles, *plan.left]))

        # Back up the files. That can find more obstacles, such as a file that was saved since the plan was made.
        prepared = preparing.prepare(recorder, work, plan, cause_of)
        obstacles = [*plan.obstacles, *prepared.obstacles]
        if obstacles and not request.force:
            preview = Preview([], b"") if request.dry_run else None
            return outcome._replace(left=_sorted(obstacles), ignored=(), preview=preview, refused=True)
        check_targets(work, {write.step.path: write.step.target for write in prepared.writes})
        outcome = outcome._replace(
            left=_sorted([*obstacles, *plan.left]),
            unchecked=unchecked.paths(plan.cuts),
            forced=plan.forced,
            unparsable=plan.unparsable,
            corrections=plan.corrections,
            new_ignored=_new_ignored(work, plan),
        )
        if request.dry_run or accepts:
            planned = outcome._replace(preview=results.preview(work, prepared.writes, plan))
            if request.dry_run or (accepts and not accepts(planned)):
                return planned

        if request.force and require_yes:
            steps = [write.step for write in prepared.writes]
            if paths_with_users_lines := others_lines.persons_paths(work, request, steps):
                require_yes(paths_with_users_lines)
        before_writing()
        try:
            written = writing.carry_out(recorder, work, plan, prepared, cause_of)
        except (CheckoutError, OSError) as error:
            raise CheckoutError(f"the undo has failed: {error}. {MAY_HAVE_CHANGED}") from error
    done = results.done(work, [write for write in prepared.writes if write.step.path in written.paths], plan)
    left = _sorted([*outcome.left, *written.failures])
    outcome = outcome._replace(new_ignored=_new_ignored(work, plan), uncovered=written.uncovered)
    return outcome._replace(done=done, left=left, unstaged=written.unstaged, id=written.id if done else "")


def _outcome_so_far(work: CheckoutChanges, request: UndoRequest, plan: Plan) -> UndoResult:
    """Return the part of the result that is known as soon as the undo is planned."""
    outcome = UndoResult([], [], plan.ignored, turns=plan.choice.turn_numbers, changes=plan.changes)
    if plan.choice.turns and plan.is_empty:
        return outcome._replace(earlier_turn=planning.earlier_turn(work, request, plan.choice.turns))
    return outcome


def _new_ignored(work: CheckoutChanges, plan: Plan) -> list[str]:
    """Return the ignored files that the turns created, unless the plan already restores or reports them."""
    # `plan.changes` is set if the undo only lists its changes, or is limited to some of them.
    if plan.choice.turns is None or plan.changes:
        return []
    paths = ignored_files.created(work, plan.choice.turns, plan.choice.request.pathspecs)
    paths -= {step.path for step in plan.steps}
    paths -= {file.path for file in plan.ignored}
    return sorted(paths)


def _sorted(left: Sequence[KeptChange]) -> list[KeptChange]:
    return sorted(left, key=lambda kept_change: (kept_change.path, kept_change.line))

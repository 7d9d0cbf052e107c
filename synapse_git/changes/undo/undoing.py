"""Take changes out of a checkout and its index: plan the undo, and write it unless something is in the way."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.plumbing import index
from synapse_git.changes.separability import unchecked
from synapse_git.changes.uncommitted.checkout_work import Work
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
"""Gets the paths in which a forced undo would remove the person's lines. It raises unless they have agreed."""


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
    """Plan an undo and write it.

    All of it or, if there is an obstacle, nothing. Nobody else may use ``recorder`` meanwhile.
    ``cause_of``: for other writers' changes. ``require_yes``: for an agent's request.
    ``accepts``: is shown the dry run, which is the result unless it returns True. That saves planning twice.
    Raises: CheckoutError, UsageError.
    """
    work = Work.of(recorder)
    work.take_uncertain([request.writer], request.pathspecs, with_doubtful=False)
    if request.is_move and request.actor:
        work.take_corrections(request.selects)
    with index.locked(work.tree, _LOCK_PATIENCE_S):
        preparing.complete_copies(recorder, work, request, cause_of)
        plan = planning.plan(work, request)
        outcome = _outcome_so_far(work, request, plan)
        if request.lists_changes:
            return outcome._replace(left=_sorted([*plan.obstacles, *plan.left]))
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
            at_stake = others_lines.persons_paths(work, request, [write.step for write in prepared.writes])
            if at_stake:
                require_yes(at_stake)
        before_writing()
        try:
            written = writing.carry_out(recorder, work, plan, prepared, cause_of)
        except (CheckoutError, OSError) as error:
            raise CheckoutError(f"the undo has failed: {error}. {MAY_HAVE_CHANGED}") from error
    done = results.done(work, [write for write in prepared.writes if write.step.path in written.paths], plan)
    left = _sorted([*outcome.left, *written.failures])
    outcome = outcome._replace(new_ignored=_new_ignored(work, plan), uncovered=written.uncovered)
    return outcome._replace(done=done, left=left, unstaged=written.unstaged, id=written.id if done else "")


def _outcome_so_far(work: Work, request: UndoRequest, plan: Plan) -> UndoResult:
    outcome = UndoResult([], [], plan.ignored, turns=plan.choice.turn_numbers, changes=plan.changes)
    if plan.choice.turns and plan.is_empty:
        return outcome._replace(earlier_turn=planning.earlier_turn(work, request, plan.choice.turns))
    return outcome


def _new_ignored(work: Work, plan: Plan) -> list[str]:
    if plan.choice.turns is None or plan.changes:
        return []
    paths = ignored_files.created(work, plan.choice.turns, plan.choice.request.pathspecs)
    paths -= {step.path for step in plan.steps}
    paths -= {file.path for file in plan.ignored}
    return sorted(paths)


def _sorted(left: Sequence[KeptChange]) -> list[KeptChange]:
    return sorted(left, key=lambda place: (place.path, place.line))

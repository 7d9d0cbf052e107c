"""Undo what was clicked, or ask what the command would ask on a terminal."""

from __future__ import annotations

import hashlib
import os
from contextlib import closing
from functools import partial

from msgspec.structs import replace

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.undo.request import UndoResult
from synapse_git.changes.undo_stack import absence, next_turn, reasons, ways_on
from synapse_git.changes.undo_stack.turn_states import TurnState, TurnStates
from synapse_git.changes.undo_stack.ways_on import Attempt, UndoOption
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage.turns import Turn
from synapse_git.protocol.actions import ActionReply, OtherAnswer
from synapse_git.protocol.review import Diff
from synapse_git.views import review, shown_changes
from synapse_hub.history_services.page import targets, wording
from synapse_hub.history_services.page.targets import Click, Stale, UndoTarget
from synapse_hub.history_services.undoing import Undoing

_STALE = ActionReply(
    "stale", "Nothing was undone", ["This has changed since the page showed it. Check it as it is now, and try again."]
)


def run(undoing: Undoing, click: Click) -> ActionReply:
    """Undo what was clicked, or return a question or a refusal. It blocks. Raises: Rejected, SynapseError."""
    try:
        return _run(undoing, click, targets.find(click))
    except Stale:
        return _STALE


def _run(undoing: Undoing, click: Click, target: UndoTarget) -> ActionReply:
    attempt = partial(undoing.undo, target.root)
    undo_if_unchanged = partial(attempt, check=lambda _: click.check_version())
    outcome = undo_if_unchanged(target.request, accepts=partial(_needs_no_question, target))
    is_nothing_here = ways_on.is_complete(outcome) and not ways_on.changed_paths(outcome)
    if is_nothing_here and target.other_roots:  # each click undoes one checkout
        return _run(undoing, click, target._replace(root=target.other_roots[0], other_roots=target.other_roots[1:]))
    with review.opened_work(os.environ, target.root, click.shown.root) as work:
        if work is None:
            raise CheckoutError("the edit history has gone. To see why: synapse-git doctor")
        if outcome.done:
            return wording.result(work, target, target.request, outcome)
        reply, ways = _hindrance(work, target, outcome, attempt)
        if not ways:
            return reply
        reply, ways = _with_guesses(reply, ways, attempt)
        if not click.yes:
            return _as_question(reply, ways, target.root)
        way = next((offered for offered in ways if _token(offered) == click.yes), None)
        if way is None:
            raise Stale
        outcome = undo_if_unchanged(way.request, accepts=lambda plan: _token(way._replace(plan=plan)) == click.yes)
        if outcome.preview:  # the yes was for something else
            raise Stale
        return wording.result(work, target, way.request, outcome)


def _would_work(plan: UndoResult) -> bool:
    return ways_on.is_complete(plan) and bool(ways_on.changed_paths(plan))


def _needs_no_question(target: UndoTarget, plan: UndoResult) -> bool:
    takes_persons_files = target.request.writer == YOU and target.hunk is None
    takes_other_hunks = any(map(target.is_exceeded_by, plan.changes))
    may_take_a_save = bool(ways_on.guessed_paths(plan)) and target.hunk is None
    return _would_work(plan) and not (takes_persons_files or takes_other_hunks or may_take_a_save)


def _hindrance(
    work: Work, target: UndoTarget, plan: UndoResult, attempt: Attempt
) -> tuple[ActionReply, list[UndoOption]]:
    """Why the click was not enough, and the undos to offer. A plain yes means the first."""
    request = target.request
    if _would_work(plan) and target.hunk:
        return wording.tied_changes(plan), [UndoOption(request, "Undo them together?", "", plan)]
    if _would_work(plan) and request.writer == YOU:
        return ActionReply("refused", "No agent made these changes"), [
            UndoOption(request, "Undo your own changes?", "", plan)
        ]
    if _would_work(plan):
        return ActionReply("refused", "Some of this may be yours"), [UndoOption(request, "Undo all of it?", "", plan)]
    if plan.left or not request.turn:
        found = ways_on.find(work, request, plan, attempt)
        ways = [way for way in (wording.undo_to_confirm(found), found.alone) if way]
        return wording.refusal(work, target, plan, found), ways
    turn = turn_review.find(work.store, request.writer, request.turn)
    why = absence.explain(work, turn, request.pathspecs)
    reply = ActionReply("refused", "Nothing to undo", [f"As for {reasons.quoted(turn)}, {why}."])
    if earlier := _turn_before(work, target, turn, attempt):
        return reply, [earlier]
    return reply, []


def _with_guesses(reply: ActionReply, ways: list[UndoOption], attempt: Attempt) -> tuple[ActionReply, list[UndoOption]]:
    """If a yes would take files that the person may have saved, say so, and offer to keep them."""
    first, *others = ways
    guessed = ways_on.guessed_paths(first.plan)
    if not guessed:
        return reply, ways
    reply = replace(reply, details=[*reply.details, reasons.about_guesses(guessed, first.request.writer)])
    if not first.request.force and (keeping := ways_on.keeping_guesses(first.request, attempt)):
        return reply, [first, keeping, *others]
    return reply, ways


def _turn_before(work: Work, target: UndoTarget, turn: Turn, attempt: Attempt) -> UndoOption | None:
    """If ``turn`` only answered, the person may mean the last one that changed something."""
    with closing(TurnStates(work)) as states:
        if states.of(turn) is not TurnState.NO_CHANGES:
            return None
        earlier = next(next_turn.earlier_undoable(work.store, states, turn), None)
    if earlier is None:
        return None
    request = target.request._replace(turn=earlier.number)
    plan = attempt(request._replace(dry_run=True))
    name = reasons.quoted(earlier, request.writer)
    if _would_work(plan):
        return UndoOption(request, f"Undo {name} instead?", "", plan)
    if way := wording.undo_to_confirm(ways_on.find(work, request, plan, attempt)):
        return way._replace(question=f"The one before is {name}. {way.question}")
    return None


def _patch(way: UndoOption) -> bytes:
    return way.plan.preview.patch if way.plan.preview else b""


def _token(way: UndoOption) -> str:
    return hashlib.sha256(ascii((way.question, ways_on.changed_paths(way.plan))).encode() + _patch(way)).hexdigest()


def _preview(way: UndoOption, root: str) -> Diff:
    return shown_changes.with_files(review.Patches({root: _patch(way)}).as_diff(), root)


def _as_question(reply: ActionReply, ways: list[UndoOption], root: str) -> ActionReply:
    first, *others = ways
    return replace(
        reply,
        result="question",
        question=first.question,
        preview=_preview(first, root),
        yes=_token(first),
        others=[OtherAnswer(way.question.removesuffix("?"), _preview(way, root), _token(way)) for way in others],
        needs_reading=ways[-1].request.force,
    )

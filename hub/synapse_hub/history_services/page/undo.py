"""Handle the web page's Undo button.

If the undo needs confirmation, the reply has the question that ``synapse-git undo`` would ask on a terminal. Each
possible answer comes with a token. The page sends the click again with the chosen token in ``Click.yes``.

A "plan" is the result of a dry run. A "turn" is an agent's work on one prompt. `ways_on` finds the alternatives to an
undo that cannot run as requested.
"""

import hashlib
import os
from contextlib import closing
from functools import partial

from msgspec.structs import replace

from synapse_git.base.errors import CheckoutError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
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
    """Undo what was clicked, or return a question or a refusal. This blocks. Raises: Rejected, SynapseError."""
    try:
        return _run(undoing, click, targets.find(click))
    except Stale:
        return _STALE


def _run(undoing: Undoing, click: Click, target: UndoTarget) -> ActionReply:
    attempt = partial(undoing.undo, target.root)
    undo_if_unchanged = partial(attempt, check=lambda _: click.check_version())
    # If `accepts` rejects the plan, nothing is written, and the outcome is only that plan.
    outcome = undo_if_unchanged(target.request, accepts=partial(_may_run, target, click.yes))
    is_nothing_here = ways_on.is_complete(outcome) and not ways_on.changed_paths(outcome)
    # A turn may have changed several checkouts, and each click undoes one of them. If this checkout has nothing left to
    # undo, go on to the next.
    if is_nothing_here and target.other_roots:
        return _run(undoing, click, target._replace(root=target.other_roots[0], other_roots=target.other_roots[1:]))
    with review.opened_work(os.environ, target.root, click.shown.root) as work:
        if work is None:
            raise CheckoutError("the edit history has gone. To see why: synapse-git doctor")
        if outcome.done:
            return wording.result(work, target, target.request, outcome)
        reply, options = _explain_and_offer(work, target, outcome, attempt)
        if not options:
            return reply
        reply, options = _warn_about_guessed_files(reply, options, attempt)
        if not click.yes:
            return _as_question(reply, options, target.root)
        option = next((offered for offered in options if _token(offered) == click.yes), None)
        if option is None:
            raise Stale
        outcome = undo_if_unchanged(
            option.request, accepts=lambda plan: _token(option._replace(plan=plan)) == click.yes
        )
        # `accepts` rejected the plan: the undo would now differ from the one that the user confirmed.
        if outcome.preview:
            raise Stale
        return wording.result(work, target, option.request, outcome)


def _would_work(plan: UndoResult) -> bool:
    return ways_on.is_complete(plan) and bool(ways_on.changed_paths(plan))


def _may_run(target: UndoTarget, yes: str, plan: UndoResult) -> bool:
    """Return true if the planned undo would work, and needs no question or is the one that the token ``yes`` confirms.

    Recognising the token here saves planning the undo again, which takes seconds for a large picture.
    """
    if not _would_work(plan):
        return False
    return _needs_no_question(target, plan) or _token(_confirmation(target, plan)[1]) == yes


def _needs_no_question(target: UndoTarget, plan: UndoResult) -> bool:
    """Return true if the planned undo may run without asking the user."""
    undoes_users_files = target.request.writer == YOU and target.hunk is None
    undoes_other_hunks = any(map(target.is_exceeded_by, plan.changes))
    # A file that changed while an agent's command ran is only guessed to be the agent's. The user may have saved it.
    may_undo_users_save = bool(ways_on.guessed_paths(plan)) and target.hunk is None
    return not (undoes_users_files or undoes_other_hunks or may_undo_users_save)


def _confirmation(target: UndoTarget, plan: UndoResult) -> tuple[ActionReply, UndoOption]:
    """Return why the user has to confirm an undo that would work, and the question."""
    request = target.request
    if target.hunk:
        return wording.tied_changes(plan), UndoOption(request, "Undo them together?", "", plan)
    if request.writer == YOU:
        reply = ActionReply("refused", "No agent made these changes")
        return reply, UndoOption(request, "Undo your own changes?", "", plan)
    return ActionReply("refused", "Some of this may be yours"), UndoOption(request, "Undo all of it?", "", plan)


def _explain_and_offer(
    work: CheckoutChanges, target: UndoTarget, plan: UndoResult, attempt: Attempt
) -> tuple[ActionReply, list[UndoOption]]:
    """Explain why the undo did not run, and list the undos to offer. The first is the default answer."""
    request = target.request
    if _would_work(plan):
        reply, confirmation = _confirmation(target, plan)
        return reply, [confirmation]
    # `plan.left` lists the changes that cannot be undone, each with its reason.
    if plan.left or not request.turn:
        alternatives = ways_on.find(work, request, plan, attempt)
        # `alone` is a forced undo, which is offered if the only obstacles are changes on adjacent lines.
        options = [option for option in (wording.undo_to_confirm(alternatives), alternatives.alone) if option]
        return wording.refusal(work, target, plan, alternatives), options
    turn = turn_review.find(work.store, request.writer, request.turn)
    why = absence.explain(work, turn, request.pathspecs)
    reply = ActionReply("refused", "Nothing to undo", [f"As for {reasons.quoted(turn)}, {why}."])
    if earlier := _offer_earlier_turn(work, target, turn, attempt):
        return reply, [earlier]
    return reply, []


def _warn_about_guessed_files(
    reply: ActionReply, options: list[UndoOption], attempt: Attempt
) -> tuple[ActionReply, list[UndoOption]]:
    """Warn if the default undo includes files that the user may have saved, and offer to keep those files."""
    first, *others = options
    guessed = ways_on.guessed_paths(first.plan)
    if not guessed:
        return reply, options
    reply = replace(reply, details=[*reply.details, reasons.about_guesses(guessed, first.request.writer)])
    if not first.request.force and (keeping := ways_on.keeping_guesses(first.request, attempt)):
        return reply, [first, keeping, *others]
    return reply, options


def _offer_earlier_turn(work: CheckoutChanges, target: UndoTarget, turn: Turn, attempt: Attempt) -> UndoOption | None:
    """If ``turn`` changed no files, offer to undo the last turn that did. The user may have meant that turn."""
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
    if option := wording.undo_to_confirm(ways_on.find(work, request, plan, attempt)):
        return option._replace(question=f"The one before is {name}. {option.question}")
    return None


def _patch(option: UndoOption) -> bytes:
    return option.plan.preview.patch if option.plan.preview else b""


def _token(option: UndoOption) -> str:
    """Hash an option's question, files and patch, so that a confirmation is valid only for that exact undo."""
    return hashlib.sha256(
        ascii((option.question, ways_on.changed_paths(option.plan))).encode() + _patch(option)
    ).hexdigest()


def _preview(option: UndoOption, root: str) -> Diff:
    return shown_changes.with_files(review.Patches({root: _patch(option)}).as_diff(), root)


def _as_question(reply: ActionReply, options: list[UndoOption], root: str) -> ActionReply:
    first, *others = options
    return replace(
        reply,
        result="question",
        question=first.question,
        preview=_preview(first, root),
        yes=_token(first),
        others=[
            OtherAnswer(option.question.removesuffix("?"), _preview(option, root), _token(option)) for option in others
        ],
        needs_reading=options[-1].request.force,
    )

"""What differs if `undo` is typed as an agent's prompt or after its ``!``, where nobody can answer a question."""

from __future__ import annotations

from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons, ways_on
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.undo.undo_advice import UndoAdvice
from synapse_git.cli.undo.undo_call import UndoCall
from synapse_git.cli.undo.undo_questions import Declined
from synapse_git.cli.undo.undo_report import UndoReport


def require_no_question(call: UndoCall, request: UndoRequest) -> None:
    """Stop where a terminal would ask or refuse. Raises: Declined, with the reason and the command."""
    plan = call.plan(request)
    if not ways_on.is_complete(plan):
        report = UndoReport(call.context, call.work, request, plan)
        advice = UndoAdvice(call.context, call.work, request)
        raise Declined("\n".join([_heading(report), *report.places(plan.left), *advice.after(plan)]))
    require_no_guess(call, request, plan)


def misses_a_question(context: Context, request: UndoRequest) -> bool:
    """Has the person typed this undo after ``!`` in an agent, without saying what to do with their possible saves?"""
    if request.actor or request.dry_run or request.force or request.with_doubtful or context.json:
        return False
    return bool(work_access.meant_session(context))


def require_no_guess(call: UndoCall, request: UndoRequest, plan: UndoResult) -> None:
    """Stop if the plan takes a file that the person may have saved. Raises: Declined, with the command."""
    guessed = ways_on.guessed_paths(plan)
    if not guessed:
        return
    report = UndoReport(call.context, call.work, request, plan)
    advice = UndoAdvice(call.context, call.work, request)
    command = advice.command(request).adding("--with-guessed")
    lines = [_heading(report), reasons.about_guesses(guessed, request.writer), f"To undo all of it: {command}"]
    if ways_on.keeping_guesses(request, call.plan) is not None:
        lines.insert(-1, "To keep these files and undo the rest, run the command below in a terminal, and type k.")
    elif report.turns:
        lines += advice.for_previous_turn(report.turns[0])
    raise Declined("\n".join(lines))


def _heading(report: UndoReport) -> str:
    return f"Nothing was changed: undoing {report.subject} needs your decision."


def mention_commands(call: UndoCall, request: UndoRequest, outcome: UndoResult) -> None:
    """Say that only files went back. The model, had it got the word, might have reversed a migration too."""
    undone = UndoReport(call.context, call.work, request, outcome).turns
    numbers = [turn.number for turn in undone if turn.ran_commands]
    if outcome.done and numbers:
        output.result(f"Only files went back. Whatever else the commands of {reasons.numbered(numbers)} did stays.")

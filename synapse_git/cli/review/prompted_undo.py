"""What differs if `undo` is typed as an agent's prompt, where nobody can answer a question."""

from __future__ import annotations

from synapse_git.changes.undo.request import Outcome, Request
from synapse_git.changes.undo_key import reasons, ways_on
from synapse_git.cli.common import output
from synapse_git.cli.review.undo_advice import UndoAdvice
from synapse_git.cli.review.undo_call import UndoCall
from synapse_git.cli.review.undo_questions import Declined
from synapse_git.cli.review.undo_report import UndoReport


def require_no_question(call: UndoCall, request: Request) -> None:
    """Stop where a terminal would ask or refuse. Raises: Declined, with the reason and the command."""
    plan = call.plan(request)
    report = UndoReport(call.context, call.work, request, plan)
    advice = UndoAdvice(call.context, call.work, request)
    heading = f"Nothing was changed: {report.subject} needs your decision."
    if not ways_on.is_complete(plan):
        raise Declined("\n".join([heading, *report.places(plan.left), *advice.after(plan)]))
    if guessed := ways_on.guessed_paths(plan):
        why = reasons.about_guesses(guessed, request.writer)
        lines = [heading, why, f"To undo all of it: {advice.command(request)}"]
        if ways_on.keeping_guesses(request, call.plan) is not None:
            lines.insert(-1, "To keep these files and undo the rest, run the command below in a terminal, and type k.")
        elif report.turns:
            lines += advice.for_previous_turn(report.turns[0])
        raise Declined("\n".join(lines))


def mention_commands(call: UndoCall, request: Request, outcome: Outcome) -> None:
    """Say that only files went back. The model, had it got the word, might have reversed a migration too."""
    undone = UndoReport(call.context, call.work, request, outcome).turns
    numbers = [turn.number for turn in undone if turn.ran_commands]
    if outcome.done and numbers:
        output.result(f"Only files went back. Whatever else the commands of {reasons.numbered(numbers)} did stays.")

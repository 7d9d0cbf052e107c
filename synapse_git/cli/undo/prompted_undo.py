"""Handle an `undo` that the user enters inside an agent, where there is no terminal for asking questions.

The user can send the word `undo` as a prompt, or run `!synapse-git undo` in the agent's shell. Where `undo` on a
terminal would ask a question, these functions refuse and suggest a command instead.

A file is "guessed" if it changed while an agent's command ran. The user may have saved it by hand at that moment.
"""

from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons, ways_on
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.undo.undo_advice import UndoAdvice
from synapse_git.cli.undo.undo_call import UndoCall
from synapse_git.cli.undo.undo_questions import Declined
from synapse_git.cli.undo.undo_report import UndoReport


def require_no_question(call: UndoCall, request: UndoRequest) -> None:
    """Raise Declined, with the reason and a command to run, if this undo would ask or be refused on a terminal."""
    plan = call.plan(request)
    # A plan is the result of a dry run. It is complete if it was not refused, and leaves no committed change.
    if not ways_on.is_complete(plan):
        report = UndoReport(call.context, call.work, request, plan)
        advice = UndoAdvice(call.context, call.work, request)
        raise Declined("\n".join([_heading(report), *report.places(plan.left), *advice.after(plan)]))
    require_no_guess(call, request, plan)


def misses_a_question(context: Context, request: UndoRequest) -> bool:
    """Return true if the user runs this undo after ``!`` in an agent, with no option that decides on guessed files."""
    # `actor` is set if an agent, and not the user, runs the command.
    if request.actor or request.dry_run or request.force or request.with_doubtful or context.json:
        return False
    return bool(work_access.meant_session(context))


def require_no_guess(call: UndoCall, request: UndoRequest, plan: UndoResult) -> None:
    """Raise Declined, with a command to run, if ``plan`` would undo a file that the user may have saved."""
    guessed = ways_on.guessed_paths(plan)
    if not guessed:
        return
    report = UndoReport(call.context, call.work, request, plan)
    advice = UndoAdvice(call.context, call.work, request)
    command = advice.command(request).adding("--with-guessed")
    lines = [_heading(report), reasons.about_guesses(guessed, request.writer), f"To undo all of it: {command}"]
    # Check with a dry run whether the rest can be undone without the guessed files.
    if ways_on.keeping_guesses(request, call.plan) is not None:
        lines.insert(-1, "To keep these files and undo the rest, run the command below in a terminal, and type k.")
    elif report.turns:
        lines += advice.for_previous_turn(report.turns[0])
    raise Declined("\n".join(lines))


def _heading(report: UndoReport) -> str:
    return f"Nothing was changed: undoing {report.subject} needs your decision."


def mention_commands(call: UndoCall, request: UndoRequest, outcome: UndoResult) -> None:
    """If the undone turns ran commands, warn that only the files were restored.

    The prompt `undo` does not reach the model. The model might also have reversed other effects, such as a database
    migration, so the user may be expecting that.
    """
    undone = UndoReport(call.context, call.work, request, outcome).turns
    numbers = [turn.number for turn in undone if turn.ran_commands]
    if outcome.done and numbers:
        output.result(f"Only files went back. Whatever else the commands of {reasons.numbered(numbers)} did stays.")

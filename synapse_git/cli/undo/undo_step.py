"""Find the turn that ``undo`` without a turn number reverts, or explain why there is none.

A "turn" is all that an agent does for one prompt. Each such `undo` goes one "step" further back. It skips turns that
changed no file (`NextTurn.passed`), and stops at a turn that has to be named explicitly (`NextTurn.halt`).
"""

import math
from collections.abc import Sequence
from contextlib import closing

from synapse_git.base import texts
from synapse_git.base.errors import UsageError
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.request import UndoRequest
from synapse_git.changes.undo_stack import absence, next_turn, place_turns, reasons
from synapse_git.changes.undo_stack.next_turn import NextTurn, StopReason
from synapse_git.changes.undo_stack.turn_states import TurnStates
from synapse_git.cli.common import output, work_access
from synapse_git.cli.common.context import Context
from synapse_git.cli.review import line_ranges
from synapse_git.cli.undo.undo_advice import UndoAdvice
from synapse_git.cli.undo.undo_call import UndoCall
from synapse_git.cli.undo.undo_questions import Declined
from synapse_git.cli.undo.undo_report import UndoReport
from synapse_git.history.storage import makers, turns
from synapse_git.history.storage.turns import Turn


def choose(context: Context, work: CheckoutChanges, request: UndoRequest, paths: Sequence[str]) -> NextTurn:
    """Find the turn that a bare `undo` reverts.

    ``request`` has the caller's options, and a writer if the caller named one.

    Raises: Declined, UsageError.
    """
    agent = request.writer or work_access.meant_session(context)
    recorded = turns.of(work.store, agent) if agent else turns.latest(work.store)[0]
    if request.writer and not recorded:
        raise turn_review.no_turns(agent)
    if agent and not request.actor and not recorded:
        raise Declined(f"Nothing to undo: {texts.safe(agent)} has no turn here. To see others: synapse-git turns")
    if not recorded:
        raise Declined("Nothing to undo: no turn is on record here. To see who has changes: synapse-git diff --stat")
    file_names: list[str] = []
    if paths:
        work, pathspecs, ranges = line_ranges.parse_for_turns(context, work, paths, recorded)
        request = request._replace(pathspecs=pathspecs, lines=ranges)
        recorded = _preferring_here(work, place_turns.find(work, recorded, pathspecs, ranges))
        file_names = place_turns.with_earlier_names(work, [*pathspecs, *(lines.path for lines in ranges)])
    with closing(TurnStates(work, file_names, UndoCall(context, work).plan)) as states:
        if agent or paths:
            newest = next_turn.newest_undoable(work.store, states, recorded, request.actor, context.hub)
            steps = [newest] if newest else []
        else:
            # The user has named neither an agent nor a path. This gives at most one turn for each agent that may be
            # meant.
            steps = next_turn.for_person(work.store, states, context.hub)
    if not steps:
        raise Declined(_why_none(request, agent, paths, recorded))
    advice = UndoAdvice(context, work, request)
    if len(steps) > 1:
        raise UsageError(_list_agents(advice, steps))
    (step,) = steps
    # The user may have run /clear and then entered `undo` as the first prompt. That prompt is not recorded as a turn,
    # so the turns alone do not show that a new conversation has begun. Compare the session ids.
    if context.prompted_in and step.turn.session != next_turn.session_id(work.store, agent, context.hub):
        step = step._replace(halt=StopReason.EARLIER_SESSION)
    if not context.json:
        _mention_skipped_turns(step, request.actor)
    # A turn without edits may still have changes that either the agent or the user made. `--with-doubtful` undoes
    # those.
    takes_doubtful = step.halt is StopReason.NO_EDITS and request.with_doubtful
    if step.halt and not takes_doubtful:
        raise Declined("\n".join(_explain_halt(advice, step)))
    return step


def passes_an_answer(work: CheckoutChanges, step: NextTurn) -> bool:
    """Return true if ``step`` skips the agent's last turn, in which the agent only replied and changed nothing.

    The user may then have meant that last turn. If the last turn made a commit, or ran an undo or a redo, it is clear
    that an earlier turn is meant.
    """
    if not step.passed or step.passed[0].end != math.inf:
        return False
    last = step.passed[0]
    # `is_by_key` is true for a change that `undo` or `redo` has made.
    if any(stored.entry.is_by_key for stored in work.store.entries_naming(last.agent, last.start, last.end)):
        return False
    return not any(maker.agent == last.agent for maker in makers.commits_since(work.store, last.start).values())


def _preferring_here(work: CheckoutChanges, found: Sequence[Turn]) -> list[Turn]:
    """Return the turns that changed files in the current worktree, or all of ``found`` if none did.

    Another agent may have changed the same path in its own worktree.
    """
    here = []
    for turn in found:
        if work.tree.root in turn_review.written_roots(work.store, turn.agent, turn.start, turn.end):
            here.append(turn)
    return here or list(found)


def _why_none(request: UndoRequest, agent: str, paths: Sequence[str], candidates: Sequence[Turn]) -> str:
    subject = "turn"
    if agent and not request.writer:
        subject = "turn of yours" if request.actor else f"turn of {texts.safe(agent)}"
    place = texts.few([*map(texts.safe, paths)])
    if not paths:
        return f"Nothing to undo: no {subject} has changes that are not undone."
    if candidates:
        return f"Nothing to undo: each {subject} that changed {place} is undone there."
    return f"Nothing to undo: no {subject} on record has changed {place}."


def _list_agents(advice: UndoAdvice, steps: Sequence[NextTurn]) -> str:
    lines = ["several agents have a turn to undo. Nothing was changed"]
    for step in steps:
        offered = advice.for_turn(step.turn) or advice.for_previous_turn(step.turn)
        lines += offered or [f"Nothing of {reasons.quoted(step.turn)} can be undone."]
    return "\n  ".join(lines)


def _mention_skipped_turns(step: NextTurn, actor: str) -> None:
    """Print which turns were skipped because they changed no file."""
    # If an agent runs `undo`, leave out its running turn. That is just the turn in which it was asked to undo.
    passed = [turn for turn in reversed(step.passed) if not (actor and turn.end == math.inf)]
    if passed:
        output.message(f"Skipping {reasons.all_quoted(passed, step.turn.agent)}, which edited no file.")


def _explain_halt(advice: UndoAdvice, step: NextTurn) -> list[str]:
    """Return the lines that say why `undo` stopped at this turn, and which commands to try."""
    turn, name = step.turn, reasons.quoted(step.turn)
    if step.halt is StopReason.EARLIER_SESSION:
        commands = advice.for_turn(turn) or advice.for_previous_turn(turn)
        return ["Nothing was undone: the remaining turns are from an earlier session, or before /clear.", *commands]
    if step.halt is StopReason.RUNNING:
        commands = [*advice.for_turn(turn, as_last=True), *advice.for_previous_turn(turn)]
        return [f"Nothing was undone: {name} is still running, and has changed files.", *commands]
    if step.halt is StopReason.MODELS_UNDO:
        heading = f"Nothing was undone: {name} was itself an undo, which the agent did by hand."
        way_back = f"Undo turn {turn.number} by its number only to bring back what it took out."
        return [heading, way_back, *(advice.for_previous_turn(turn) or advice.for_listing())]
    why = absence.explain(advice.work, turn, advice.asked.pathspecs, advice.asked.actor)
    commands = [*_other_ways_to_restore(advice, turn), *advice.for_previous_turn(turn)] or advice.for_listing()
    return [f"Stopped at {name}: {why}. Nothing was undone.", *commands]


def _other_ways_to_restore(advice: UndoAdvice, turn: Turn) -> list[str]:
    """Suggest how to revert a turn whose files are ignored, may be the user's, or are in another checkout."""
    context, work, asked = advice.where(turn)
    request = asked._replace(writer=turn.agent, turn=turn.number, lists_changes=False)
    plan = UndoCall(context, work).plan(request)
    report = UndoReport(context, work, request, plan)
    commands = advice.for_turn(turn) or UndoAdvice(context, work, request).after(plan)
    return [*report.places(plan.left), *report.kept_versions(), *commands, *advice.for_other_checkouts(turn)]

"""Ask the user the questions of `undo` on a terminal. Pressing only Enter never changes anything.

Start at `about_obstacles` and `about_your_saves`. A "turn" is all that an agent does for one prompt. A "plan" is the
result of a dry run. A "way" is an alternative undo that would work, such as one that includes later turns. A file is
"guessed" if it changed while an agent's command ran, so the user may have saved it by hand at that moment.
"""

from synapse_git.agents import comment_delivery, comments
from synapse_git.agents.comments import Comment
from synapse_git.base import repo_paths, texts
from synapse_git.base.errors import EXIT_REFUSED
from synapse_git.changes.undo.request import Done, Offer, UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons, ways_on
from synapse_git.changes.undo_stack.ways_on import UndoOption, UndoOptions
from synapse_git.cli.common import confirmation, output
from synapse_git.cli.common.context import Context
from synapse_git.cli.undo import undo_patch
from synapse_git.cli.undo.undo_advice import UndoAdvice
from synapse_git.cli.undo.undo_call import UndoCall
from synapse_git.cli.undo.undo_report import UndoReport, limited


class Declined(Exception):
    """The signal that nothing is undone. Its message tells the user why, or what was done instead."""

    def __init__(self, message: str = "Nothing was changed.", exit_status: int = EXIT_REFUSED) -> None:
        super().__init__(message)
        self.exit_status = exit_status


def may_ask(context: Context, request: UndoRequest) -> bool:
    """Return true if the user is at a terminal and the command will change files, so that it may ask questions."""
    if request.actor or request.dry_run or context.json:
        return False
    return confirmation.is_interactive()


def about_obstacles(call: UndoCall, request: UndoRequest, *, passes_an_answer: bool) -> UndoRequest:
    """Ask one question about everything that blocks the undo, if anything does. Return the request to run.

    Args:
        passes_an_answer: true if the agent only replied in its last turn, and ``request`` is for an earlier turn. The
            user has to confirm that the earlier turn is meant.

    Raises:
        Declined.
    """
    plan = call.plan(request)
    if request.lines and (chosen := _about_named_lines(call, request, plan)):
        return chosen
    report = UndoReport(call.context, call.work, request, plan)
    # A plan is complete if it was not refused, and leaves no committed change.
    if not ways_on.is_complete(plan):
        options = ways_on.find(call.work, request, plan, call.plan)
        # `comment` is a message that asks the agent to take the turn out by hand. `alone` is a forced undo, for when
        # only changes on adjacent lines are in the way.
        if _way_past_obstacles(options) or options.comment or options.alone:
            return _choose_way(call, report, options)
    paths = ways_on.changed_paths(plan)
    asks_about_guesses = ways_on.guessed_paths(plan) and not request.force
    if paths and passes_an_answer and not asks_about_guesses:
        if not confirmation.confirm(f"Undo {report.subject}, in {output.listed(paths)}?"):
            raise Declined
        _check_unchanged(call, request, plan)
        return request
    return _about_guesses(call, request, plan)


def about_your_saves(call: UndoCall, request: UndoRequest) -> UndoRequest:
    """Ask about the changes that the user may have made instead of the agent. Return the request to run."""
    plan = call.plan(request)
    request = _about_guesses(call, request, plan)
    # `left` has the changes that would stay. A "doubtful" one may be the user's or the agent's.
    if doubtful := [place for place in plan.left if place.why == "doubtful"]:
        output.message("\n".join(UndoReport(call.context, call.work, request, plan).places(doubtful)))
        wider = request._replace(with_doubtful=True)
        wider_plan = call.plan(wider)
        request = request._replace(with_doubtful=_takes_all(can_keep=bool(ways_on.changed_paths(plan))))
        _check_unchanged(call, wider, wider_plan)
    return request


def _about_named_lines(call: UndoCall, request: UndoRequest, plan: UndoResult) -> UndoRequest | None:
    """If the requested lines are part of a larger change and can be undone alone, ask which of the two to undo.

    Return the request to run, or None to continue with the whole change and its obstacles. Raises: Declined.
    """
    is_committed = any(place.why == "committed" for place in plan.left)
    if is_committed:
        request = request._replace(committed=True)
        plan = call.plan(request)
    if plan.refused and not plan.changes:
        return _about_lines_of_new_file(call, request, is_committed=is_committed)
    parts = _named_parts(request, plan)
    # There is nothing to ask if no change can be narrowed. Narrowing can only get past later changes that depend on
    # this one ("built_on"), and past no other obstacle.
    if parts == list(plan.changes) or any(place.why != "built_on" for place in plan.left):
        return None
    # Select the changes by id. If a file is saved during the question, the hub refuses an outdated id, whereas line
    # numbers could select other lines.
    narrow = request._replace(changes=[part.id for part in parts])
    if call.plan(narrow._replace(force=False)).refused:
        return None
    output.message(f"That is part of this larger change, from {_whole_subject(call, request, plan)}:")
    for offer in plan.changes:
        undo_patch.show(offer, call.context.env)
    if is_committed:
        output.message("This is committed. What you choose is taken out as an uncommitted change.")
    _mention_guesses(request, plan)
    places = texts.few([part.place for part in parts])
    answer = confirmation.choose(f"Undo only {places}? Or type w for the whole change.", ("yes", "whole"))
    if not answer:
        raise Declined
    if answer == "y":
        return narrow
    if plan.refused:
        return None
    return request._replace(changes=[offer.id for offer in plan.changes])


def _about_lines_of_new_file(call: UndoCall, request: UndoRequest, *, is_committed: bool) -> UndoRequest | None:
    """Offer to undo only the requested lines of a file that the turn created.

    Return the request to run, or None if those lines cannot be undone alone. Raises: Declined.
    """
    listing = call.run(request._replace(lists_changes=True)).outcome
    parts = _named_parts(request, listing)
    if not parts or listing.left:
        return None
    narrow = request._replace(changes=[part.id for part in parts])
    plan = call.plan(narrow._replace(force=False))
    if plan.refused:
        return None
    output.message(f"That is part of a new file, from {_whole_subject(call, request, plan)}:")
    for part in parts:
        undo_patch.show(part, call.context.env)
    if is_committed:
        output.message("This is committed. What you choose is taken out as an uncommitted change.")
    _mention_guesses(request, plan)
    if not confirmation.confirm(f"Undo only {texts.few([part.place for part in parts])}?"):
        raise Declined
    return narrow


def _whole_subject(call: UndoCall, request: UndoRequest, plan: UndoResult) -> str:
    """Describe the turn as a whole, without the request's paths and lines."""
    return UndoReport(call.context, call.work, request._replace(pathspecs=()), plan._replace(changes=())).subject


def _named_parts(request: UndoRequest, plan: UndoResult) -> list[Offer]:
    """Return the plan's changes, each narrowed to the requested lines where that is possible."""
    result = []
    for offer in plan.changes:
        parts = []
        for lines in request.lines:
            if lines.path == offer.path and lines.chooses(offer):
                parts.append(offer.part(max(lines.first, offer.first), min(lines.last, offer.last)))
        smaller = [part for part in parts if part and part.lines != offer.lines]
        # Narrow the change only if each requested range in it gives a smaller part.
        if smaller and smaller == parts:
            result += smaller
        else:
            result.append(offer)
    return result


def _way_past_obstacles(options: UndoOptions) -> UndoOption | None:
    """Return the first alternative that completes the undo in one step, or None."""
    return next((way for way in options.ways if not way.is_first_step and ways_on.is_complete(way.plan)), None)


def _choose_way(call: UndoCall, report: UndoReport, options: UndoOptions) -> UndoRequest:
    """Show the obstacles, let the user choose an alternative, and return its request.

    Raises: Declined, if the user declines, or chooses to send the agent a message instead.
    """
    way, agent = _way_past_obstacles(options), texts.safe(report.request.writer)
    _show_obstacles(report, options, way)
    if options.alone:
        _show_alone(options.alone)
    # The best alternative is asked as a yes/no question. Each further alternative gets its own letter.
    questions, answers = [], ["yes"]
    main_choice = way or options.alone
    questions.append(main_choice.question if main_choice else f"Ask {agent} to take it out?")
    if way and options.alone:
        questions.append("Or type o to undo only this turn, as in the patch.")
        answers.append("only")
    if main_choice and options.comment:
        questions.append(f"Or type a to ask {agent} to take it out.")
        answers.append("ask")
    answer = confirmation.choose("\n".join(questions), answers)
    if not answer:
        raise Declined
    way = options.alone if answer == "o" else main_choice
    if answer == "a" or way is None:
        raise Declined(_ask_agent(call, report, options), exit_status=0)
    _check_unchanged(call, way.request, way.plan)
    return way.request


def _check_unchanged(call: UndoCall, request: UndoRequest, shown: UndoResult) -> None:
    """Raise Declined if the undo would now differ from the plan ``shown``, which is all that the user agreed to."""
    plan = call.plan(request)
    if plan.turns != shown.turns:
        raise Declined("A new turn began while you were asked. Nothing was changed. To see it: synapse-git turns")
    if plan.preview != shown.preview:
        raise Declined("The files were edited while you were asked. Nothing was changed. Run it again.")


def _show_obstacles(report: UndoReport, options: UndoOptions, way: UndoOption | None) -> None:
    """Print why the undo cannot run as requested, and what the alternative ``way`` would do."""
    plan = report.outcome
    subject = report.subject[0].upper() + report.subject[1:]
    if plan.refused and any(place.why != "committed" for place in plan.left):
        lines = [f"{subject} cannot be undone alone:", *report.places(plan.left)]
    else:
        committed = {place.path for place in plan.left if place.why == "committed"}
        # Only a plan that includes the committed changes finds all the files that have such changes.
        if way and way.plan.turns == plan.turns:
            committed |= set(ways_on.changed_paths(way.plan)) - set(ways_on.changed_paths(plan))
        lines = [f"{subject} has committed changes in {output.listed(sorted(committed))}."]
    if options.at_stake:
        lines.append("These lines depend on it:")
    rows = []
    for path, number, text in options.at_stake:
        rows.append(f"  {repo_paths.show(path)}:{number} | {texts.safe_indented(text.expandtabs(4))}")
    output.message("\n".join([*lines, *limited(rows)]))
    if way is None:
        return
    if later := [turn for turn in report._replace(outcome=way.plan).turns if turn.number not in plan.turns]:
        output.message(f"It would take {reasons.all_quoted(later, way.request.writer)} along.")
    if deleted := [file.path for file in (way.plan.preview or way.plan).done if _is_gone(file)]:
        output.message(f"It would delete {output.listed(deleted)}.")
    if way.request.with_corrections:
        output.message("`synapse-git redo` would give your corrections back.")
    _mention_guesses(way.request, way.plan)


def _show_alone(alone: UndoOption) -> None:
    """Print the patch of a forced undo, which is offered if only changes on adjacent lines are in the way."""
    patch = alone.plan.preview.patch if alone.plan.preview else b""
    lines = ["The changes may just be neighbours. To undo only this turn, this patch would be applied:"]
    lines += [f"  {texts.safe_indented(line.expandtabs(4))}" for line in patch.decode(errors="replace").splitlines()]
    output.message("\n".join(lines))
    _mention_guesses(alone.request, alone.plan)


def _is_gone(file: Done) -> bool:
    return file.result == "deleted" and not file.moved_to


def _ask_agent(call: UndoCall, report: UndoReport, options: UndoOptions) -> str:
    """Send the agent a comment that asks it to remove the turn's changes. Return a sentence on how it is delivered."""
    path, number, text = options.at_stake[0] if options.at_stake else (report.outcome.left[0].path, 0, "")
    remark = Comment(call.work.tree.root, path, number, text, comments.checked(options.comment))
    recipient = comment_delivery.resolve(call.context.hub, report.request.writer)
    return comment_delivery.send(call.context.hub, recipient, [remark]).in_words()


def _about_guesses(call: UndoCall, request: UndoRequest, plan: UndoResult) -> UndoRequest:
    """Ask whether to undo the guessed files too. Return the request to run. Raises: Declined."""
    guessed = ways_on.guessed_paths(plan)
    if request.force or not guessed:
        return request
    report = UndoReport(call.context, call.work, request, plan)
    output.message(f"About to undo {report.subject}.")
    for offer in plan.changes:
        if offer.path in guessed:
            undo_patch.show(offer, call.context.env)
    _mention_guesses(request, plan)
    can_keep = ways_on.keeping_guesses(request, call.plan) is not None
    try:
        takes_all = _takes_all(can_keep=can_keep)
    except Declined as declined:
        if can_keep or not report.turns:
            raise
        # Suggest undoing the previous turn. Otherwise each further `undo` would only ask the same question again.
        advice = UndoAdvice(call.context, call.work, request).for_previous_turn(report.turns[0])
        raise Declined("\n".join([str(declined), *advice])) from None
    _check_unchanged(call, request, plan)
    # `only_sure` keeps the guessed changes.
    return request._replace(only_sure=not takes_all)


def _takes_all(*, can_keep: bool) -> bool:
    """Ask whether to undo the files that were just listed too. Return false to keep them and undo the rest.

    Raises: Declined.
    """
    if can_keep:
        answer = confirmation.choose(
            "Undo all of it? Or type k to keep these files, and undo the rest.", ("yes", "keep")
        )
    else:
        answer = confirmation.choose("Undo all of it?", ("yes",))
    if not answer:
        raise Declined
    return answer == "y"


def _mention_guesses(request: UndoRequest, plan: UndoResult) -> None:
    if guessed := ways_on.guessed_paths(plan):
        output.message(reasons.about_guesses(guessed, request.writer))

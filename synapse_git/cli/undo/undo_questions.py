"""What `undo` asks the person on a terminal. Enter never changes anything."""

from __future__ import annotations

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
    """Nothing is to be undone. The message says what has happened instead."""

    def __init__(self, message: str = "Nothing was changed.", exit_status: int = EXIT_REFUSED) -> None:
        super().__init__(message)
        self.exit_status = exit_status


def may_ask(context: Context, request: UndoRequest) -> bool:
    """Is a person at the terminal, with a command that will change files?"""
    if request.actor or request.dry_run or context.json:
        return False
    return confirmation.is_interactive()


def about_obstacles(call: UndoCall, request: UndoRequest, *, passes_an_answer: bool) -> UndoRequest:
    """Ask at most once, about all that is in the way. Returns the request to run. Raises: Declined.

    ``passes_an_answer``: the last turn only answered, and ``request`` is for an earlier one.
    """
    plan = call.plan(request)
    if request.lines and (chosen := _about_named_lines(call, request, plan)):
        return chosen
    report = UndoReport(call.context, call.work, request, plan)
    if not ways_on.is_complete(plan):
        found = ways_on.find(call.work, request, plan, call.plan)
        if _way_past_obstacles(found) or found.comment or found.alone:
            return _choose_way(call, report, found)
    paths = ways_on.changed_paths(plan)
    asks_about_guesses = ways_on.guessed_paths(plan) and not request.force
    if paths and passes_an_answer and not asks_about_guesses:
        if not confirmation.confirm(f"Undo {report.subject}, in {output.listed(paths)}?"):
            raise Declined
        _check_unchanged(call, request, plan)
        return request
    return _about_guesses(call, request, plan)


def about_your_saves(call: UndoCall, request: UndoRequest) -> UndoRequest:
    """Ask about the changes that are not the writer's for certain. Returns the request to run."""
    plan = call.plan(request)
    request = _about_guesses(call, request, plan)
    if doubtful := [place for place in plan.left if place.why == "doubtful"]:
        output.message("\n".join(UndoReport(call.context, call.work, request, plan).places(doubtful)))
        wider = request._replace(with_doubtful=True)
        wider_plan = call.plan(wider)
        request = request._replace(with_doubtful=_takes_all(can_keep=bool(ways_on.changed_paths(plan))))
        _check_unchanged(call, wider, wider_plan)
    return request


def _about_named_lines(call: UndoCall, request: UndoRequest, plan: UndoResult) -> UndoRequest | None:
    """If the named lines are part of a larger change and can go alone, ask which is meant. Raises: Declined.

    Returns the request to run, or None to go on with the whole change and its obstacles.
    """
    is_committed = any(place.why == "committed" for place in plan.left)
    if is_committed:
        request = request._replace(committed=True)
        plan = call.plan(request)
    if plan.refused and not plan.changes:
        return _about_lines_of_new_file(call, request, is_committed=is_committed)
    parts = _named_parts(request, plan)
    if parts == list(plan.changes) or any(place.why != "built_on" for place in plan.left):
        return None
    # Unlike line numbers, ids are refused if a file is saved during the question.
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
    """Offer just the named lines of a file that the turn created. None if they cannot go alone. Raises: Declined."""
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
    return UndoReport(call.context, call.work, request._replace(pathspecs=()), plan._replace(changes=())).subject


def _named_parts(request: UndoRequest, plan: UndoResult) -> list[Offer]:
    """The planned changes, each cut down to the named lines where that is possible."""
    result = []
    for offer in plan.changes:
        parts = []
        for lines in request.lines:
            if lines.path == offer.path and lines.chooses(offer):
                parts.append(offer.part(max(lines.first, offer.first), min(lines.last, offer.last)))
        smaller = [part for part in parts if part and part.lines != offer.lines]
        if smaller and smaller == parts:
            result += smaller
        else:
            result.append(offer)
    return result


def _way_past_obstacles(found: UndoOptions) -> UndoOption | None:
    return next((way for way in found.ways if not way.is_first_step and ways_on.is_complete(way.plan)), None)


def _choose_way(call: UndoCall, report: UndoReport, found: UndoOptions) -> UndoRequest:
    way, agent = _way_past_obstacles(found), texts.safe(report.request.writer)
    _show_obstacles(report, found, way)
    if found.alone:
        _show_alone(found.alone)
    # The first choice is the question, which a yes answers. The others get a letter each.
    questions, answers = [], ["yes"]
    first = way or found.alone
    questions.append(first.question if first else f"Ask {agent} to take it out?")
    if way and found.alone:
        questions.append("Or type o to undo only this turn, as in the patch.")
        answers.append("only")
    if first and found.comment:
        questions.append(f"Or type a to ask {agent} to take it out.")
        answers.append("ask")
    answer = confirmation.choose("\n".join(questions), answers)
    if not answer:
        raise Declined
    way = found.alone if answer == "o" else first
    if answer == "a" or way is None:
        raise Declined(_ask_agent(call, report, found), exit_status=0)
    _check_unchanged(call, way.request, way.plan)
    return way.request


def _check_unchanged(call: UndoCall, request: UndoRequest, shown: UndoResult) -> None:
    """An answer covers only what was planned before the question. Raises: Declined."""
    plan = call.plan(request)
    if plan.turns != shown.turns:
        raise Declined("A new turn began while you were asked. Nothing was changed. To see it: synapse-git turns")
    if plan.preview != shown.preview:
        raise Declined("The files were edited while you were asked. Nothing was changed. Run it again.")


def _show_obstacles(report: UndoReport, found: UndoOptions, way: UndoOption | None) -> None:
    plan = report.outcome
    subject = report.subject[0].upper() + report.subject[1:]
    if plan.refused and any(place.why != "committed" for place in plan.left):
        lines = [f"{subject} cannot be undone alone:", *report.places(plan.left)]
    else:
        committed = {place.path for place in plan.left if place.why == "committed"}
        if way and way.plan.turns == plan.turns:  # only a plan with the commits finds all of their files
            committed |= set(ways_on.changed_paths(way.plan)) - set(ways_on.changed_paths(plan))
        lines = [f"{subject} has committed changes in {output.listed(sorted(committed))}."]
    if found.at_stake:
        lines.append("These lines depend on it:")
    rows = []
    for path, number, text in found.at_stake:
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
    patch = alone.plan.preview.patch if alone.plan.preview else b""
    lines = ["The changes may just be neighbours. To undo only this turn, this patch would be applied:"]
    for line in patch.decode(errors="replace").splitlines():
        lines.append(f"  {texts.safe_indented(line.expandtabs(4))}")
    output.message("\n".join(lines))
    _mention_guesses(alone.request, alone.plan)


def _is_gone(file: Done) -> bool:
    return file.result == "deleted" and not file.moved_to


def _ask_agent(call: UndoCall, report: UndoReport, found: UndoOptions) -> str:
    """Send the comment. Returns how it is delivered, in words."""
    path, number, text = found.at_stake[0] if found.at_stake else (report.outcome.left[0].path, 0, "")
    remark = Comment(call.work.tree.root, path, number, text, comments.checked(found.comment))
    recipient = comment_delivery.resolve(call.context.hub, report.request.writer)
    return comment_delivery.send(call.context.hub, recipient, [remark]).in_words()


def _about_guesses(call: UndoCall, request: UndoRequest, plan: UndoResult) -> UndoRequest:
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
        # Otherwise each further `undo` would only ask the same again.
        way_on = UndoAdvice(call.context, call.work, request).for_previous_turn(report.turns[0])
        raise Declined("\n".join([str(declined), *way_on])) from None
    _check_unchanged(call, request, plan)
    return request._replace(only_sure=not takes_all)


def _takes_all(*, can_keep: bool) -> bool:
    """Ask whether the files that were just named go too. False: they stay, and the rest goes. Raises: Declined."""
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

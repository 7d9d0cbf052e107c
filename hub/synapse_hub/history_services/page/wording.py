"""Write the texts that the web page shows about an undo.

The reasons and questions are the same as those of ``synapse-git undo``. A "turn" is an agent's work on one prompt. The
lines "at stake" are those that depend on the changes to be undone.
"""

from synapse_git.base import path_lists, repo_paths, row_lists, texts
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
from synapse_git.changes.undo.request import UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons, ways_on
from synapse_git.changes.undo_stack.ways_on import UndoOption, UndoOptions
from synapse_git.history.lines.writers import YOU
from synapse_git.protocol.actions import ActionReply
from synapse_hub.history_services.page.targets import UndoTarget
lazy from synapse_git.changes.separability import unchecked

_MAX_REASONS = 6
_MAX_LINES_AT_STAKE = 12


def result(work: CheckoutChanges, target: UndoTarget, request: UndoRequest, outcome: UndoResult) -> ActionReply:
    """Describe what an undo did.

    ``request`` is the request that ran. If the user has answered a question, it can differ from ``target.request``.
    """
    if not outcome.done:
        return ActionReply("refused", "Nothing was undone", _reasons(request, outcome))
    what = _name_changes(work, request, outcome)
    files = path_lists.few(ways_on.changed_paths(outcome))
    # `outcome.changes` lists the chosen hunks, if only some were chosen.
    if outcome.changes:
        text, details = f"Undid the change at {_places(outcome)}", [f"It was a part of {what}."]
    elif request.pathspecs:
        text, details = f"Undid the changes in {files}", [f"They were a part of {what}."]
    # The undo has kept the changes that are only probably the writer's.
    elif request.only_sure:
        text, details = f"Undid a part of {what}", [files]
    else:
        text, details = f"Undid {what}", [files]
    return ActionReply("done", text, [*details, *_remarks(target, request, outcome)], redo=outcome.id)


def refusal(work: CheckoutChanges, target: UndoTarget, plan: UndoResult, found: UndoOptions) -> ActionReply:
    """Explain what is in the way of an undo, for a refusal or above a question."""
    request = target.request
    what = _name_changes(work, request, plan)
    if target.file:
        what = f"this part of {what}"
    if ways_on.is_too_large(plan):
        command = _command(target, "undo", request.writer, *map(str, plan.turns), "--dry-run")
        listing = ("Nothing was changed. To list the folders:", command)
        return ActionReply("refused", f"Cannot undo {what}", [reasons.TOO_LARGE], commands=[listing])
    stakes = [(_place(line.path, line.line), line.text) for line in found.at_stake[:_MAX_LINES_AT_STAKE]]
    if more := len(found.at_stake) - len(stakes):
        stakes.append((f"and {more} more", ""))
    commands = []
    if found.comment and found.at_stake:
        first = found.at_stake[0]
        words = ["comment", "--to", request.writer, f"./{first.path}:{first.line}", found.comment]
        commands.append(("Or ask the agent to take it out:", _command(target, *words)))
    details = _reasons(request, plan)
    # `alone` is a forced undo, which is offered if the only obstacles are changes on adjacent lines.
    if found.alone:
        details.append("The changes may only be neighbours. Check the patch before you undo this turn alone.")
    if undo_to_confirm(found) or found.alone:
        return ActionReply("refused", what[0].upper() + what[1:], details, stakes=stakes, commands=commands)
    details.append("Nothing was changed. You can take it out in your editor.")
    details += [f"{way.advice}." for way in found.ways]
    return ActionReply("refused", f"Cannot undo {what}", details, stakes=stakes, commands=commands)


def undo_to_confirm(found: UndoOptions) -> UndoOption | None:
    """Return the undo to run if the user confirms the question, or None if there is none to offer.

    Options marked ``is_first_step`` are skipped. They undo another agent's changes to clear the way, and not the
    changes that were clicked.
    """
    return next((way for way in found.ways if not way.is_first_step), None)


def tied_changes(plan: UndoResult) -> ActionReply:
    """Explain that a hunk can only be undone together with others."""
    return ActionReply("refused", "This change is tied to another", [f"The undo would change {_places(plan)}."])


def _name_changes(work: CheckoutChanges, request: UndoRequest, outcome: UndoResult) -> str:
    """Return a phrase that names the changes: the turns that made them, or else their author."""
    if outcome.turns:
        turns = [turn_review.find(work.store, request.writer, number) for number in outcome.turns]
        return reasons.all_quoted(turns, request.writer)
    if request.writer == YOU:
        return "your uncommitted changes"
    return f"the uncommitted changes of {texts.safe(request.writer)}"


def _remarks(target: UndoTarget, request: UndoRequest, outcome: UndoResult) -> list[str]:
    """List what the user might not expect about a successful undo, such as changes that were left in place."""
    remarks = [f"Not undone: {reason}" for reason in _reasons(request, outcome)]
    # Offer a command for the changes that were left because they may be the user's. Do not offer it after the undo of
    # one hunk (`outcome.changes`), because it would undo the file's other hunks too.
    if request.turn and not outcome.changes and any(kept.why == "doubtful" for kept in outcome.left):
        words = ["undo", request.writer, "--turn", str(request.turn), "--with-doubtful"]
        if request.pathspecs:
            words += ["--", *request.pathspecs]
        remarks.append(f"To undo that too: {_command(target, *words)}")
    if ignored := path_lists.few(file.path for file in outcome.ignored):
        remarks.append(f"Not undone, since Git ignores it and others may have written it too: {ignored}.")
    remarks += reasons.about_new_ignored(outcome)
    if unstaged := path_lists.few(file.path for file in outcome.unstaged):
        remarks.append(f"The index had other lines of {unstaged}. synapse-git recover has that version.")
    if any(file.committed for file in outcome.done):
        remarks.append("No commit was changed. The undo is an uncommitted change.")
    if outcome.unchecked:
        remarks.append(f"Note: {unchecked.note(outcome.unchecked)}")
    for root in target.other_roots:
        remarks.append(f"The turn has also changed files in {repo_paths.show(root)}. “Undo the rest” takes those.")
    return remarks


def _reasons(request: UndoRequest, outcome: UndoResult) -> list[str]:
    """Explain why changes cannot be undone. Each row gives one reason, and the files and lines it applies to."""
    places_by_reason: dict[str, list[str]] = {}
    dependents = set()
    for left in outcome.left:
        # One edit often depends on a change in several ways. Reporting the first is enough.
        if left.why == "built_on":
            dependent = left.path, *left.writers, *left.turns
            if dependent in dependents:
                continue
            dependents.add(dependent)
        places_by_reason.setdefault(reasons.explain(left, request.writer), []).append(_place(left.path, left.line))
    rows = [f"{texts.few(places)}: {reason}." for reason, places in places_by_reason.items()]
    return row_lists.capped(rows, _MAX_REASONS, "And {} more.")


def _place(path: str, line: int) -> str:
    return f"{repo_paths.show(path)}:{line}" if line else repo_paths.show(path)


def _places(outcome: UndoResult) -> str:
    return texts.few([change.place for change in outcome.changes])


def _command(target: UndoTarget, *words: str) -> str:
    return " ".join(map(texts.shell, ("synapse-git", "-C", target.root, *words)))

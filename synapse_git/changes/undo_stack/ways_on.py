"""Find alternatives to offer when an undo is refused or incomplete. Start at `find`.

Say the user undoes an agent's turn 2 (its work on the second prompt), but turn 3 has built on those lines. The undo is
refused, and we offer to undo both turns. The request is widened to include whatever blocks it, until a dry run
succeeds. So every alternative (a "way") has been tried before it is offered. The command line and the review page both
use this module.

A "doubtful" change may be either the agent's or the user's. A "correction" is the user's edit of an agent's line.
A result's ``left`` reports the changes that stay, each with its reason. A request's ``actor`` is the agent that asks,
or '' for the user.
"""

import glob
import math
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, path_lists, repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import UsageError
from synapse_git.changes.turns import review
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted import line_writers
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, matches
from synapse_git.changes.undo.request import KeptChange, UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage import turns

Attempt = Callable[[UndoRequest], UndoResult]
"""A function that runs an undo in the checkout. This module only asks it for dry runs."""

# After this many dry runs, include all later turns at once. If each turn builds on the one before, adding them one by
# one would take a dry run for each turn.
_MAX_SINGLE_STEPS = 4
_MAX_ATTEMPTS = 9
_NAMED_FILES = 5


class UndoOption(NamedTuple):
    """An undo that would work, and the texts with which it is offered.

    Attributes:
        request: the undo. It has no actor if only the user may run it.
        question: asks whether to run the undo.
        advice: introduces the command line that runs the undo.
        plan: the result of its dry run.
        is_first_step: true if this undo only removes an obstacle. The refused undo then has to be repeated.
    """

    request: UndoRequest
    question: str
    advice: str
    plan: UndoResult
    is_first_step: bool = False


class DependentLine(NamedTuple):
    """A line that depends on what would be undone. ``text`` comes straight from the file, and is not escaped."""

    path: str
    line: int
    text: str


class UndoOptions(NamedTuple):
    """What can be done about an undo that has met obstacles.

    Attributes:
        comment: a message that asks the agent to take the turn out by hand. It is '' unless the agent's later turns
            have built on that turn.
        alone: a forced undo of only what was requested, if the only obstacles are changes on adjacent lines. Show its
            patch before running it.
    """

    ways: list[UndoOption]
    at_stake: list[DependentLine]
    comment: str = ""
    alone: UndoOption | None = None


def is_complete(outcome: UndoResult) -> bool:
    """Return true if the undo was not refused, and left no committed change. An empty undo is complete too."""
    return not outcome.refused and not _left_as(outcome, "committed")


def is_too_large(outcome: UndoResult) -> bool:
    """Return true if the undo has too many lines. ``outcome.left`` then lists the folders to undo one by one."""
    return bool(_left_as(outcome, "too_large"))


def changed_paths(outcome: UndoResult) -> list[str]:
    """Return the files that were undone, or would be."""
    return [file.path for file in (outcome.preview or outcome).done]


def guessed_paths(plan: UndoResult) -> list[str]:
    """Return the undo's files that changed while an agent's command ran. The user may have saved them just then."""
    return [file.path for file in (plan.preview or plan).done if file.guessed]


def keeping_guesses(request: UndoRequest, attempt: Attempt) -> UndoOption | None:
    """Plan the undo without the changes that the user may have saved. Return None if the rest cannot be undone."""
    narrower = request._replace(only_sure=True, dry_run=False)
    plan = attempt(narrower._replace(dry_run=True))
    if not changed_paths(plan):
        return None
    return UndoOption(narrower, "Keep these files, and undo the rest?", "To undo only the rest", plan)


def find(work: CheckoutChanges, request: UndoRequest, outcome: UndoResult, attempt: Attempt) -> UndoOptions:
    """Find undos that would work where ``request`` has left changes in place.

    ``outcome`` is the result of ``request``, or of its dry run. Raises: whatever ``attempt`` raises.
    """
    if is_too_large(outcome):
        return UndoOptions([], [])
    request = _repeatable(request, outcome)
    ways, obstacles = [], list(outcome.left)
    if not is_complete(outcome):
        way, obstacles = _widen_until_it_works(work, request, outcome, attempt)
        way = (
            way
            or _writer_with_corrections(work, request, outcome, attempt)
            or _builder_first(work, request, outcome, attempt)
        )
        if way:
            ways.append(way)
    if not outcome.refused and (rest := _take_what_was_spared(request, outcome, attempt)):
        ways.append(rest)
    at_stake = _lines_at_stake(work, obstacles, ways, _last_versions_of_turns(work, request, outcome))
    return UndoOptions(
        ways,
        at_stake,
        _comment(work, request, outcome, obstacles),
        _forced_past_adjacent_changes(request, outcome, attempt),
    )


def _forced_past_adjacent_changes(request: UndoRequest, outcome: UndoResult, attempt: Attempt) -> UndoOption | None:
    """Offer to force the undo, if its only obstacles are changes on adjacent lines.

    In a file for which we have no parser, we cannot tell whether adjacent changes are independent. The user can tell
    from the patch.
    """
    # If single hunks were chosen, `_repeatable` has dropped them from the request, which would now undo too much.
    if not outcome.turns or (outcome.changes and not request.lines):
        return None
    if _left_as(outcome, "committed") and not request.committed:
        request = request._replace(committed=True)
        outcome = attempt(request._replace(dry_run=True))
    if not outcome.refused or not all(kept.neighbour for kept in outcome.left):
        return None
    forced = request._replace(force=True)
    plan = attempt(forced._replace(dry_run=True))
    if not changed_paths(plan) or not all(kept.neighbour for kept in plan.forced):
        return None
    what = "this turn" if len(plan.turns) == 1 else "these turns"
    return UndoOption(
        forced, f"Undo only {what}?", f"To undo only {what}, check this patch and then leave out --dry-run", plan
    )


def _repeatable(request: UndoRequest, outcome: UndoResult) -> UndoRequest:
    """Return the request in a form that will mean the same when it is run later.

    ``force`` is dropped, because it was given for other changes.
    """
    request = request._replace(force=False, dry_run=False, lists_changes=False, changes=())
    if request.last:
        request = request._replace(last=False, turn=outcome.turns[0])
    # Part of the undo has been written, so the requested line numbers now refer to other lines.
    if outcome.done and request.lines:
        request = request._replace(lines=(), pathspecs=_pathspecs(outcome.left))
    return request


def _widen_until_it_works(
    work: CheckoutChanges, asked: UndoRequest, refusal: UndoResult, attempt: Attempt
) -> tuple[UndoOption | None, list[KeptChange]]:
    """Widen the request until a dry run succeeds. Return that option or None, and all obstacles that were met."""
    request, outcome, obstacles = asked, refusal, list(refusal.left)
    for step in range(_MAX_ATTEMPTS):
        wider = _with_obstacles(request, outcome, all_later=step >= _MAX_SINGLE_STEPS)
        if wider == request:
            wider = _with_wider_scope(work, request, outcome)
        # Stop if the request cannot be widened. But if single hunks were chosen, `_repeatable` has already widened it
        # by dropping them, so try it once as it is.
        if wider == request and not (step == 0 and refusal.changes):
            break
        request = wider
        outcome = attempt(request._replace(dry_run=True))
        obstacles += outcome.left
        if is_complete(outcome) and changed_paths(outcome):
            if request.with_doubtful and not asked.with_doubtful:
                request, outcome = _sparing_unrelated_files(work, request, outcome, obstacles, attempt)
            return _describe(asked, refusal, request, outcome), obstacles
    return None, obstacles


def _with_obstacles(request: UndoRequest, outcome: UndoResult, *, all_later: bool) -> UndoRequest:
    """Return the request, widened to include one kind of obstacle that ``outcome`` names.

    The user's lines are included last, because they may disappear with a later turn anyway.
    """
    if _left_as(outcome, "committed") and outcome.turns and not request.committed:
        return request._replace(committed=True)
    if not outcome.refused:
        return request
    numbers, builders = set(outcome.turns), set[str]()
    for kept in outcome.left:
        numbers.update(kept.turns)
        if kept.why in ("built_on", "shared"):
            builders.update(kept.writers)
    if outcome.turns and numbers != set(outcome.turns):
        if all_later:
            return request._replace(turn=0, turns=(), since=min(numbers))
        return request._replace(turn=0, since=0, turns=tuple(sorted(numbers)))
    # A doubtful change has a writer's name such as "claude-1 or you". Only the user may undo it, so the actor is
    # cleared.
    if f"{request.writer} or {YOU}" in builders and not request.with_doubtful:
        return request._replace(with_doubtful=True, actor="")
    if YOU in builders and outcome.turns:
        return request._replace(with_corrections=True, actor="")
    return request


def _with_wider_scope(work: CheckoutChanges, request: UndoRequest, outcome: UndoResult) -> UndoRequest:
    """Return the request with a wider scope, for when including the obstacles has not helped.

    The first of these steps that applies is taken: whole files instead of lines, the files that contain the obstacles,
    and all later turns.
    """
    if not outcome.refused:
        return request
    if request.lines:
        return request._replace(lines=())
    if outside := [kept for kept in outcome.left if not matches(kept.path, request.pathspecs)]:
        return request._replace(pathspecs=[*request.pathspecs, *_pathspecs(outside)])
    newest = turns.newest(work.store, request.writer)
    if outcome.turns and newest and newest.number > outcome.turns[0]:
        return request._replace(turn=0, turns=(), since=outcome.turns[0])
    return request


def _sparing_unrelated_files(
    work: CheckoutChanges, request: UndoRequest, plan: UndoResult, obstacles: Sequence[KeptChange], attempt: Attempt
) -> tuple[UndoRequest, UndoResult]:
    """Narrow the request to leave out files whose changes may all be the user's, and that block nothing."""
    unrelated = {kept.path for kept in obstacles if kept.why == "doubtful"}
    unrelated -= {kept.path for kept in obstacles if kept.why != "doubtful"}
    since = review.find(work.store, request.writer, plan.turns[0]).start if plan.turns else 0.0
    unrelated -= {stored.path for stored in review.entries_of(work.store, request.writer, since, math.inf)}
    needed = [glob.escape(path) for path in changed_paths(plan) if path not in unrelated]
    if not unrelated or not needed or request.lines:
        return request, plan
    narrower = request._replace(pathspecs=needed)
    narrower_plan = attempt(narrower._replace(dry_run=True))
    if not is_complete(narrower_plan):
        return request, plan
    return narrower, narrower_plan


def _describe(asked: UndoRequest, refusal: UndoResult, request: UndoRequest, plan: UndoResult) -> UndoOption:
    """Return ``request`` as an option. Its texts name all that it undoes beyond ``asked``, for a single approval."""
    extras = []
    if later := sorted(set(plan.turns) - set(refusal.turns)):
        extras.append(reasons.numbered(later))
    has_more_lines = bool(refusal.changes or asked.lines) and not request.lines
    has_more_files = bool(asked.pathspecs) and set(request.pathspecs) > set(asked.pathspecs)
    if has_more_lines or has_more_files:
        extras.append("the turn's other changes" if plan.turns else "the writer's other changes")
    if request.with_doubtful and not asked.with_doubtful:
        extras.append("the changes that may be the user's" if asked.actor else "the changes that may be yours")
    if request.with_corrections and not asked.with_corrections:
        extras.append("the user's corrections" if asked.actor else "your corrections")
    if not extras:
        question = "Take it out as an uncommitted change?"
        return UndoOption(request, question, "To take out what is committed, as an uncommitted change", plan)
    action = f"it together with {_joined(extras)}, in {_files(plan)}"
    if request.committed and not asked.committed:
        action += ", as an uncommitted change"
    return UndoOption(request, f"Undo {action}?", f"To undo {action}", plan)


def all_turns(work: CheckoutChanges, request: UndoRequest) -> UndoRequest:
    """Turn a request to undo an agent's changes into a request to undo all of its turns. Raises: UsageError.

    Only an undo of turns can include the user's corrections.
    """
    recorded = turns.of(work.store, request.writer)
    if not recorded:
        raise review.no_turns(request.writer)
    return request._replace(since=recorded[0].number)


def _writer_with_corrections(
    work: CheckoutChanges, request: UndoRequest, refusal: UndoResult, attempt: Attempt
) -> UndoOption | None:
    """Offer to undo all of an agent's changes together with the user's corrections of them.

    Committed changes stay, as in any undo that names a writer and no turns.
    """
    is_corrected = any(YOU in kept.writers for kept in refusal.left)
    if refusal.turns or not is_corrected or not turns.newest(work.store, request.writer):
        return None
    wider = all_turns(work, request)._replace(with_corrections=True, actor="")
    plan = attempt(wider._replace(dry_run=True))
    if not changed_paths(plan):
        return None
    return _describe(request, refusal._replace(turns=plan.turns), wider, plan)


def _builder_first(
    work: CheckoutChanges, request: UndoRequest, refusal: UndoResult, attempt: Attempt
) -> UndoOption | None:
    """Offer the user to first undo another agent's changes, in the files where they build on the undone changes."""
    if request.actor:
        return None
    conflicts = _left_as(refusal, "built_on")
    builders = {*kept.writers for kept in conflicts}
    for name in sorted(builders - {request.writer}):
        # Skip the user, and names such as "claude-1 or you".
        if name.rpartition(" or ")[2] == YOU:
            continue
        everything = UndoRequest(name, pathspecs=_pathspecs([kept for kept in conflicts if name in kept.writers]))
        candidates = {f"all of {texts.safe(name)}'s changes": everything}
        # The two agents may have built on each other, so that the other agent's changes cannot all be undone either.
        # Then try only its last turn.
        if newest := turns.newest(work.store, name):
            candidates[reasons.quoted(newest, name)] = everything._replace(turn=newest.number)
        for what, first in candidates.items():
            plan = attempt(first._replace(dry_run=True))
            if changed_paths(plan):
                action = f"{what} in {_files(plan)}"
                advice = f"Or undo {action}, and then try again"
                return UndoOption(first, f"First undo {action}?", advice, plan, is_first_step=True)
    return None


def _take_what_was_spared(request: UndoRequest, outcome: UndoResult, attempt: Attempt) -> UndoOption | None:
    """Offer to also undo what was left in place: doubtful changes, and changes that the agent has adopted.

    Only the user may run this undo.
    """
    doubtful = _left_as(outcome, "doubtful")
    spared = [*doubtful, *_left_as(outcome, "inherited")]
    if not spared:
        return None
    rest = request._replace(actor="", pathspecs=_pathspecs(spared), lines=(), with_doubtful=bool(doubtful))
    plan = attempt(rest._replace(dry_run=True))
    if not changed_paths(plan):
        return None
    return UndoOption(rest, f"Undo the changes in {_files(plan)} too?", "To undo them too", plan)


def _lines_at_stake(
    work: CheckoutChanges,
    obstacles: Sequence[KeptChange],
    ways: Sequence[UndoOption],
    last_versions: Mapping[str, VersionRef],
) -> list[DependentLine]:
    """Return the lines that conflict with the undo, and the user's corrections that one of ``ways`` would remove."""
    numbers = defaultdict[str, set[int]](set)
    for kept in obstacles:
        if kept.why not in ("built_on", "shared"):
            continue
        named = set(range(kept.line, kept.line + max(len(kept.lines), 1)))
        # The turn's own lines are not at stake, so keep only the lines that have changed since the turn.
        if kept.path in last_versions:
            changed = _changed_since(work, last_versions[kept.path])
            named = (named & changed) if kept.line else changed
        numbers[kept.path] |= named or {kept.line}
    for way in ways:
        for path, first, last in way.plan.corrections:
            numbers[path].update(range(first, last + 1))
    at_stake = []
    for path in sorted(numbers):
        # `lines_of` raises this error if the file is deleted, or is not text.
        with suppress(UsageError):
            for number, text in enumerate(line_writers.lines_of(work.tree.full(path)), 1):
                if number in numbers[path] and text.strip():
                    at_stake.append(DependentLine(path, number, text))
    return at_stake


def _last_versions_of_turns(work: CheckoutChanges, request: UndoRequest, outcome: UndoResult) -> dict[str, VersionRef]:
    """Return the last version that the chosen turns wrote of each file, by path."""
    versions = FileVersions(work.store, work.tree)
    found = {}
    for turn in turns.of(work.store, request.writer):
        if turn.number in outcome.turns:
            for stored in review.entries_of(work.store, request.writer, turn.start, turn.end):
                found[stored.path] = versions.change(stored).after
    return found


def _changed_since(work: CheckoutChanges, version: VersionRef) -> set[int]:
    """Return the numbers of the file's current lines that ``version`` does not have, ignoring layout."""
    earlier = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES).load(version) or MISSING
    content = files.read_or_empty(work.tree.full(version.path), HISTORY_MAX_FILE_BYTES)
    old = [*map(line_matching.fingerprint, line_matching.split(earlier.content or b""))]
    now = [*map(line_matching.fingerprint, line_matching.split(content))]
    return set(range(1, len(now) + 1)) - {row + 1 for _, row in line_matching.equal_pairs(old, now)}


def _comment(work: CheckoutChanges, request: UndoRequest, outcome: UndoResult, obstacles: Sequence[KeptChange]) -> str:
    """Return a message that asks the agent to take one turn out by hand, or '' unless later turns block the undo."""
    if len(outcome.turns) != 1 or not any(kept.turns for kept in obstacles):
        return ""
    turn = review.find(work.store, request.writer, outcome.turns[0])
    what = reasons.quoted(turn)
    places = [f"{repo_paths.show(lines.path)}:{lines.first}-{lines.last}" for lines in request.lines]
    if places := places or [*map(repo_paths.show, request.pathspecs)]:
        what += f" in {texts.few(places, _NAMED_FILES)}"
    return (
        f"Take out the changes of {what}, and keep the work of the later turns. They have built on it, so edit the "
        f"files yourself. To see the changes: synapse-git diff {texts.shell(request.writer)} --turn {turn.number}"
    )


def _left_as(outcome: UndoResult, why: str) -> list[KeptChange]:
    return [kept for kept in outcome.left if kept.why == why]


def _pathspecs(kept_changes: Sequence[KeptChange]) -> list[str]:
    return sorted({glob.escape(kept.path) for kept in kept_changes})


def _joined(phrases: Sequence[str]) -> str:
    *others, last = phrases
    return f"{', '.join(others)} and {last}" if others else last


def _files(plan: UndoResult) -> str:
    return path_lists.few(changed_paths(plan), _NAMED_FILES)

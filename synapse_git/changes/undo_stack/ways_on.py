"""Work out what can be done about an undo that is refused or incomplete. The command and the page both ask here.

The request is widened by what is in its way, until a dry run succeeds. So every way that is offered has been planned.
"""

from __future__ import annotations

import glob
import math
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from synapse_git.base import files, repo_paths, texts
from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.base.errors import UsageError
from synapse_git.changes.turns import review
from synapse_git.changes.turns.file_versions import MISSING, FileVersions, VersionRef
from synapse_git.changes.uncommitted import line_writers
from synapse_git.changes.uncommitted.checkout_work import Work, matches
from synapse_git.changes.undo.request import KeptChange, UndoRequest, UndoResult
from synapse_git.changes.undo_stack import reasons
from synapse_git.history.lines import line_matching
from synapse_git.history.lines.writers import YOU
from synapse_git.history.storage import turns

Attempt = Callable[[UndoRequest], UndoResult]
"""Runs an undo in the checkout. It is only given dry runs."""

# After this many dry runs, all later turns are taken at once: a long chain of them would need one run for each.
_MAX_SINGLE_STEPS = 4
_MAX_ATTEMPTS = 9
_NAMED_FILES = 5


class UndoOption(NamedTuple):
    """An undo that would work. If only the person may run it, ``request`` has no actor.

    ``question``: asks whether to run it. ``advice``: introduces its command. ``plan``: its dry run.
    ``is_first_step``: it only clears the way, and the refused undo has to be repeated.
    """

    request: UndoRequest
    question: str
    advice: str
    plan: UndoResult
    is_first_step: bool = False


class DependentLine(NamedTuple):
    """A line that depends on what would be undone. ``text`` is the user's, and not escaped."""

    path: str
    line: int
    text: str


class UndoOptions(NamedTuple):
    """What can be done about an undo that has met obstacles.

    ``comment``: asks the agent to take the turn out; '' unless its later turns have built on it.
    ``alone``: a forced undo of only what was asked, if just neighbouring changes are in the way. Show its patch first.
    """

    ways: list[UndoOption]
    at_stake: list[DependentLine]
    comment: str = ""
    alone: UndoOption | None = None


def is_complete(outcome: UndoResult) -> bool:
    """Is nothing in the way, not even a commit? That also holds if there is nothing to undo."""
    return not outcome.refused and not _left_as(outcome, "committed")


def is_too_large(outcome: UndoResult) -> bool:
    """Is the undo over the limit of lines? Then ``left`` has the folders to undo instead."""
    return bool(_left_as(outcome, "too_large"))


def changed_paths(outcome: UndoResult) -> list[str]:
    """The files that were undone, or would be."""
    return [file.path for file in (outcome.preview or outcome).done]


def guessed_paths(plan: UndoResult) -> list[str]:
    """The files of an undo that changed while a command ran, and so may hold a save of the person's."""
    return [file.path for file in (plan.preview or plan).done if file.guessed]


def keeping_guesses(request: UndoRequest, attempt: Attempt) -> UndoOption | None:
    """Plan the undo without the changes that may be the person's saves. None if the rest cannot go alone."""
    narrower = request._replace(only_sure=True, dry_run=False)
    plan = attempt(narrower._replace(dry_run=True))
    if not changed_paths(plan):
        return None
    return UndoOption(narrower, "Keep these files, and undo the rest?", "To undo only the rest", plan)


def find(work: Work, request: UndoRequest, outcome: UndoResult, attempt: Attempt) -> UndoOptions:
    """Find undos that would work where ``request`` has left changes.

    ``outcome``: of ``request``, or of its dry run. Raises: what ``attempt`` does.
    """
    if is_too_large(outcome):
        return UndoOptions([], [])
    request = _repeatable(request, outcome)
    ways, met = [], list(outcome.left)
    if not is_complete(outcome):
        way, met = _widen_until_it_works(work, request, outcome, attempt)
        if (
            way := way
            or _writer_with_corrections(work, request, outcome, attempt)
            or _builder_first(work, request, outcome, attempt)
        ):
            ways.append(way)
    if not outcome.refused and (rest := _take_what_was_spared(request, outcome, attempt)):
        ways.append(rest)
    at_stake = _lines_at_stake(work, met, ways, _as_left(work, request, outcome))
    return UndoOptions(
        ways, at_stake, _comment(work, request, outcome, met), _past_neighbours(request, outcome, attempt)
    )


def _past_neighbours(request: UndoRequest, outcome: UndoResult, attempt: Attempt) -> UndoOption | None:
    """No parser can tell whether changes that touch are independent, but the person can, from the patch."""
    if not outcome.turns or (outcome.changes and not request.lines):  # the request no longer names the chosen hunks
        return None
    if _left_as(outcome, "committed") and not request.committed:
        request = request._replace(committed=True)
        outcome = attempt(request._replace(dry_run=True))
    if not outcome.refused or not all(place.neighbour for place in outcome.left):
        return None
    forced = request._replace(force=True)
    plan = attempt(forced._replace(dry_run=True))
    if not changed_paths(plan) or not all(place.neighbour for place in plan.forced):
        return None
    what = "this turn" if len(plan.turns) == 1 else "these turns"
    return UndoOption(
        forced, f"Undo only {what}?", f"To undo only {what}, check this patch and then leave out --dry-run", plan
    )


def _repeatable(request: UndoRequest, outcome: UndoResult) -> UndoRequest:
    """The request in a form that means the same later. Force was given for other changes, so it is not passed on."""
    request = request._replace(force=False, dry_run=False, lists_changes=False, changes=())
    if request.last:
        request = request._replace(last=False, turn=outcome.turns[0])
    if outcome.done and request.lines:  # other lines have those numbers now
        request = request._replace(lines=(), pathspecs=_pathspecs(outcome.left))
    return request


def _widen_until_it_works(
    work: Work, asked: UndoRequest, refusal: UndoResult, attempt: Attempt
) -> tuple[UndoOption | None, list[KeptChange]]:
    """Also returns all that was in the way."""
    request, outcome, met = asked, refusal, list(refusal.left)
    for step in range(_MAX_ATTEMPTS):
        wider = _with_obstacles(request, outcome, all_later=step >= _MAX_SINGLE_STEPS)
        if wider == request:
            wider = _with_wider_scope(work, request, outcome)
        if wider == request and not (step == 0 and refusal.changes):  # chosen hunks were dropped: try without them
            break
        request = wider
        outcome = attempt(request._replace(dry_run=True))
        met += outcome.left
        if is_complete(outcome) and changed_paths(outcome):
            if request.with_doubtful and not asked.with_doubtful:
                request, outcome = _sparing_unrelated_files(work, request, outcome, met, attempt)
            return _describe(asked, refusal, request, outcome), met
    return None, met


def _with_obstacles(request: UndoRequest, outcome: UndoResult, *, all_later: bool) -> UndoRequest:
    """Take along what ``outcome`` names. The person's lines come last, since they may go with a later turn anyway."""
    if _left_as(outcome, "committed") and outcome.turns and not request.committed:
        return request._replace(committed=True)
    if not outcome.refused:
        return request
    numbers, builders = set(outcome.turns), set[str]()
    for place in outcome.left:
        numbers.update(place.turns)
        if place.why in ("built_on", "shared"):
            builders.update(place.writers)
    if outcome.turns and numbers != set(outcome.turns):
        if all_later:
            return request._replace(turn=0, turns=(), since=min(numbers))
        return request._replace(turn=0, since=0, turns=tuple(sorted(numbers)))
    if f"{request.writer} or {YOU}" in builders and not request.with_doubtful:
        return request._replace(with_doubtful=True, actor="")
    if YOU in builders and outcome.turns:
        return request._replace(with_corrections=True, actor="")
    return request


def _with_wider_scope(work: Work, request: UndoRequest, outcome: UndoResult) -> UndoRequest:
    """Where nothing else helps: whole files for lines, then the files of the obstacles, then all later turns."""
    if not outcome.refused:
        return request
    if request.lines:
        return request._replace(lines=())
    if outside := [place for place in outcome.left if not matches(place.path, request.pathspecs)]:
        return request._replace(pathspecs=[*request.pathspecs, *_pathspecs(outside)])
    newest = turns.newest(work.store, request.writer)
    if outcome.turns and newest and newest.number > outcome.turns[0]:
        return request._replace(turn=0, turns=(), since=outcome.turns[0])
    return request


def _sparing_unrelated_files(
    work: Work, request: UndoRequest, plan: UndoResult, met: Sequence[KeptChange], attempt: Attempt
) -> tuple[UndoRequest, UndoResult]:
    """Leave out the files that may be all the person's, and are not in the way."""
    unrelated = {place.path for place in met if place.why == "doubtful"}
    unrelated -= {place.path for place in met if place.why != "doubtful"}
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
    """Name all that ``request`` takes beyond what was asked, so that one yes can cover it."""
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


def all_turns(work: Work, request: UndoRequest) -> UndoRequest:
    """The undo of an agent as that of its turns, since only turns take corrections along. Raises: UsageError."""
    recorded = turns.of(work.store, request.writer)
    if not recorded:
        raise review.no_turns(request.writer)
    return request._replace(since=recorded[0].number)


def _writer_with_corrections(
    work: Work, request: UndoRequest, refusal: UndoResult, attempt: Attempt
) -> UndoOption | None:
    """What is committed stays, as in any undo of a writer."""
    is_corrected = any(YOU in place.writers for place in refusal.left)
    if refusal.turns or not is_corrected or not turns.newest(work.store, request.writer):
        return None
    wider = all_turns(work, request)._replace(with_corrections=True, actor="")
    plan = attempt(wider._replace(dry_run=True))
    if not changed_paths(plan):
        return None
    return _describe(request, refusal._replace(turns=plan.turns), wider, plan)


def _builder_first(work: Work, request: UndoRequest, refusal: UndoResult, attempt: Attempt) -> UndoOption | None:
    """Undo another agent's changes in the files where they are in the way."""
    if request.actor:
        return None
    conflicts = _left_as(refusal, "built_on")
    builders = {name for place in conflicts for name in place.writers}
    for name in sorted(builders - {request.writer}):
        if name.rpartition(" or ")[2] == YOU:
            continue
        everything = UndoRequest(name, pathspecs=_pathspecs([place for place in conflicts if name in place.writers]))
        candidates = {f"all of {texts.safe(name)}'s changes": everything}
        if newest := turns.newest(work.store, name):  # the two may have built on each other
            candidates[reasons.quoted(newest, name)] = everything._replace(turn=newest.number)
        for what, first in candidates.items():
            plan = attempt(first._replace(dry_run=True))
            if changed_paths(plan):
                action = f"{what} in {_files(plan)}"
                advice = f"Or undo {action}, and then try again"
                return UndoOption(first, f"First undo {action}?", advice, plan, is_first_step=True)
    return None


def _take_what_was_spared(request: UndoRequest, outcome: UndoResult, attempt: Attempt) -> UndoOption | None:
    """The person can also undo what may be their own, and what an agent has adopted."""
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
    work: Work, met: Sequence[KeptChange], ways: Sequence[UndoOption], as_left: Mapping[str, VersionRef]
) -> list[DependentLine]:
    """The lines of the conflicts, and every correction that would go."""
    numbers = defaultdict[str, set[int]](set)
    for place in met:
        if place.why not in ("built_on", "shared"):
            continue
        named = set(range(place.line, place.line + max(len(place.lines), 1)))
        if place.path in as_left:  # the turn's own lines are not at stake
            changed = _changed_since(work, as_left[place.path])
            named = (named & changed) if place.line else changed
        numbers[place.path] |= named or {place.line}
    for way in ways:
        for path, first, last in way.plan.corrections:
            numbers[path].update(range(first, last + 1))
    staked = []
    for path in sorted(numbers):
        with suppress(UsageError):  # it is deleted, or no text
            for number, text in enumerate(line_writers.lines_of(work.tree.full(path)), 1):
                if number in numbers[path] and text.strip():
                    staked.append(DependentLine(path, number, text))
    return staked


def _as_left(work: Work, request: UndoRequest, outcome: UndoResult) -> dict[str, VersionRef]:
    """By path, the last version that the chosen turns wrote."""
    versions = FileVersions(work.store, work.tree)
    found = {}
    for turn in turns.of(work.store, request.writer):
        if turn.number in outcome.turns:
            for stored in review.entries_of(work.store, request.writer, turn.start, turn.end):
                found[stored.path] = versions.change(stored).after
    return found


def _changed_since(work: Work, version: VersionRef) -> set[int]:
    """The numbers of the file's lines that ``version`` does not have, layout aside."""
    earlier = FileVersions(work.store, work.tree, HISTORY_MAX_FILE_BYTES).load(version) or MISSING
    try:
        content = files.read(work.tree.full(version.path), HISTORY_MAX_FILE_BYTES)
    except OSError:
        return set()
    old = [*map(line_matching.fingerprint, line_matching.split(earlier.content or b""))]
    now = [*map(line_matching.fingerprint, line_matching.split(content))]
    return set(range(1, len(now) + 1)) - {row + 1 for _, row in line_matching.equal_pairs(old, now)}


def _comment(work: Work, request: UndoRequest, outcome: UndoResult, met: Sequence[KeptChange]) -> str:
    if len(outcome.turns) != 1 or not any(place.turns for place in met):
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
    return [place for place in outcome.left if place.why == why]


def _pathspecs(places: Sequence[KeptChange]) -> list[str]:
    return sorted({glob.escape(place.path) for place in places})


def _joined(phrases: Sequence[str]) -> str:
    *others, last = phrases
    return f"{', '.join(others)} and {last}" if others else last


def _files(plan: UndoResult) -> str:
    return texts.few([*map(repo_paths.show, changed_paths(plan))], _NAMED_FILES)

"""Plan an undo: choose the changes, follow their files, decide on each, and check the result.

Each stage returns a value, and nothing is changed. `undoing` writes the plan.
"""

from __future__ import annotations

import glob
from collections.abc import Sequence
from dataclasses import replace
from itertools import islice

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.undo.check import plans
from synapse_git.changes.undo.check.plans import Plan
from synapse_git.changes.undo.choose import size_limit
from synapse_git.changes.undo.choose.choice import Choice, choose
from synapse_git.changes.undo.choose.trails import Trail
from synapse_git.changes.undo.choose.turn_choice import ChosenTurns
from synapse_git.changes.undo.decide import decision, file_offers, ignored_files, narrowing, placing
from synapse_git.changes.undo.follow import turn_parts, writer_parts
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.request import (
    KeptChange,
    UndoRequest,
)
from synapse_git.repo import refs

_MAX_SEARCHED_TURNS = 20


def plan(work: Work, request: UndoRequest) -> Plan:
    """Work out what an undo would write. No file is changed. Raises: CheckoutError, UsageError."""
    choice = choose(work, request)
    if too_large := size_limit.obstacles(work, choice):
        return plans.check(work, choice, Draft(parts=[], steps={}, cuts={}, earlier={}, obstacles=too_large, left=[]))
    if request.lines or request.changes or request.lists_changes:
        return _plan_single_changes(work, choice)
    return plans.check(work, choice, _draft(work, choice))


def _draft(work: Work, choice: Choice) -> Draft:
    draft = _follow_and_decide(work, choice)
    if choice.turns:
        draft = replace(draft, left=_left_of_turns(work, choice, draft))
        draft = ignored_files.added_to(work, choice.turns, choice.request.pathspecs, draft)
    return replace(draft, left=[*choice.left, *draft.left])


def _follow_and_decide(work: Work, choice: Choice) -> Draft:
    versions = FileVersions(work.store, work.tree)
    if choice.turns:
        parts = turn_parts.find(work, versions, choice, choice.turns)
    else:
        parts = writer_parts.find(work, versions, choice)
    decisions = [decision.decide(work, choice, part) for part in parts]
    return placing.draft(work, versions, decisions)


def _plan_single_changes(work: Work, named: Choice) -> Plan:
    """The changes that can be chosen by line or one by one are those of the whole undo, so that is drafted first."""
    request = named.request
    other_ends: set[str] = set()
    if request.pathspecs:  # the other half of a moved block may be in any file
        _, everywhere = _offers(work, named._replace(request=request._replace(pathspecs=())))
        other_ends = narrowing.other_ends(everywhere, request)
    choice = choose(work, request._replace(pathspecs=[*request.pathspecs, *map(glob.escape, other_ends)]))
    draft, offers = _offers(work, choice)
    return plans.check(work, choice, narrowing.narrowed(offers, choice.request, draft, other_ends))


def _offers(work: Work, choice: Choice) -> tuple[Draft, list[file_offers.FileOffers]]:
    draft = file_offers.with_renames_linked(work, _draft(work, choice))
    return draft, list(file_offers.of(work, draft, choice.strip, choice.writers))


def _left_of_turns(work: Work, choice: Choice, draft: Draft) -> Sequence[KeptChange]:
    """What stays. If nothing uncommitted was found, a draft with the committed changes tells whether any stand."""
    has_uncommitted = draft.steps or draft.obstacles or any(place.why != "committed" for place in draft.left)
    if choice.request.committed or has_uncommitted:
        return draft.left
    wider = _follow_and_decide(work, choice._replace(request=choice.request._replace(committed=True)))
    if not (wider.steps or wider.obstacles or wider.left or wider.cuts):
        return []  # a commit may have the changes, but the files no longer do
    if draft.left:
        return draft.left
    # The recorded changes do not show every commit, such as one that has renamed the file.
    return [
        KeptChange(path, "committed") for path in wider.steps if _is_new_in_head(work, path, choice.trails.get(path))
    ]


def _is_new_in_head(work: Work, path: str, trail: Trail | None) -> bool:
    """Has HEAD had another version of this path since the turns first wrote it here?"""
    if trail and any(entry.at_head not in (None, trail.own[0].at_head) for entry in trail.others):
        return True
    in_head = index.file_at(work.tree, refs.head(work.tree.git_dir), path)
    return (trail.own[0].at_head if trail else "") != (in_head.key if in_head else "")


def earlier_turn(work: Work, request: UndoRequest, turns: ChosenTurns) -> int:
    """The number of the last turn before ``turns`` that has something to undo, or 0. Raises: CheckoutError."""
    with_changes = turn_review.earlier_with_changes(work.store, request.writer, turns.turns[0])
    for turn in islice(with_changes, _MAX_SEARCHED_TURNS):
        if not plan(work, UndoRequest(request.writer, pathspecs=request.pathspecs, turn=turn.number)).is_empty:
            return turn.number
    return 0

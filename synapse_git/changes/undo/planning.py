"""Plan an undo: choose the changes, follow their files, decide on each file, and check the result.

An undo takes out either all changes of one writer (an agent or the user), or those of some turns. A "turn" is an
agent's work on one prompt. Start at `plan`. For `undo claude-1 3`, the stages give:

1. A `Choice`: the recorded changes of turn 3. ``choice.turns`` would be None for all of a writer's changes.
2. A `FilePart` for each file that the turn changed: its earlier version, and who wrote each line.
3. A `Draft`: a "step" that writes or deletes each path. Its ``obstacles`` are the reasons to refuse the whole undo, and
   ``left`` reports the changes that stay without stopping it.
4. A `Plan`: the draft after the checks, as for other agents' changes that depend on the turn.

No stage changes anything. `undoing` writes the plan.
"""

import glob
from collections.abc import Sequence
from dataclasses import replace
from itertools import islice

from synapse_git.changes.plumbing import index
from synapse_git.changes.turns import review as turn_review
from synapse_git.changes.turns.file_versions import FileVersions
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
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
_HALF_A_RENAME = "it was renamed, and would not get its old name back. Undo both names, if need be with --committed"


def plan(work: CheckoutChanges, request: UndoRequest) -> Plan:
    """Work out what an undo would write. No file is changed. Raises: CheckoutError, UsageError."""
    choice = choose(work, request)
    if too_large := size_limit.obstacles(work, choice):
        return plans.check(work, choice, Draft(parts=[], steps={}, cuts={}, earlier={}, obstacles=too_large, left=[]))
    if request.lines or request.changes or request.lists_changes:
        return _plan_single_changes(work, choice)
    return plans.check(work, choice, _draft(work, choice))


def _draft(work: CheckoutChanges, choice: Choice) -> Draft:
    """Decide what each file becomes, and list the changes that stay. The result is not checked yet."""
    draft = _follow_and_decide(work, choice)
    if choice.turns:
        if not choice.request.committed:
            draft = _without_half_renames(work, choice, draft)
        draft = replace(draft, left=_left_of_turns(work, choice, draft))
        draft = ignored_files.added_to(work, choice.turns, choice.request.pathspecs, draft)
    return replace(draft, left=[*choice.left, *draft.left])


def _without_half_renames(work: CheckoutChanges, choice: Choice, draft: Draft) -> Draft:
    """Keep each file that the turns have renamed, if the draft deletes it and does not restore its old name.

    Say a turn edits a.py, commits it, and runs `mv a.py b.py`. Without ``--committed``, the undo does not follow the
    file across that commit, so b.py looks like a file that the turn has created.
    """
    # `trail.own` has the turns' changes of one path. If the last one left no file (mode 0), they deleted the path.
    deleted = {path for path, trail in choice.trails.items() if not trail.own[-1].after.mode}
    not_restored = deleted - draft.steps.keys()
    halves = []
    for file in work.files() if not_restored else ():
        step = draft.steps.get(file.path)
        if step and step.deletes and file.renamed_from and file.renamed_from.file.path in not_restored:
            halves.append(KeptChange(file.path, "existed_before", detail=_HALF_A_RENAME))
    return replace(draft.without(half.path for half in halves), obstacles=[*draft.obstacles, *halves])


def _follow_and_decide(work: CheckoutChanges, choice: Choice) -> Draft:
    versions = FileVersions(work.store, work.tree)
    if choice.turns:
        parts = turn_parts.find(work, versions, choice, choice.turns)
    else:
        parts = writer_parts.find(work, versions, choice)
    decisions = [decision.decide(work, choice, part) for part in parts]
    return placing.draft(work, versions, decisions)


def _plan_single_changes(work: CheckoutChanges, first_choice: Choice) -> Plan:
    """Plan an undo that lists its changes, or that is limited to some lines or to some of the listed changes.

    The changes on offer are those of the whole undo. So the whole undo is drafted first, and then narrowed.
    """
    request = first_choice.request
    other_ends: set[str] = set()
    # If a block was moved, its removal and its insertion must be undone together. The other half of the move may be in
    # a file that the request does not name, so search all files.
    if request.pathspecs:
        _, offers_in_all_files = _offers(work, first_choice._replace(request=request._replace(pathspecs=())))
        other_ends = narrowing.other_ends(offers_in_all_files, request)
    choice = choose(work, request._replace(pathspecs=[*request.pathspecs, *map(glob.escape, other_ends)]))
    draft, offers = _offers(work, choice)
    return plans.check(work, choice, narrowing.narrowed(offers, choice.request, draft, other_ends))


def _offers(work: CheckoutChanges, choice: Choice) -> tuple[Draft, list[file_offers.FileOffers]]:
    """Return the draft of the whole undo, and for each file the changes that can be chosen one by one."""
    draft = file_offers.with_renames_linked(work, _draft(work, choice))
    return draft, list(file_offers.of(work, draft, choice.strip, choice.writers))


def _left_of_turns(work: CheckoutChanges, choice: Choice, draft: Draft) -> Sequence[KeptChange]:
    """Return the changes of the chosen turns that stay, for the report.

    If the turn added `retry()` and committed it, a plain undo writes nothing. The report then says that the change is
    committed, so that the user can add `--committed`. It must not say so if the file has lost `retry()` since.
    """
    has_other_reports = any(kept_change.why != "committed" for kept_change in draft.left)
    if choice.request.committed or draft.steps or draft.obstacles or has_other_reports:
        return draft.left
    # Nothing uncommitted was found. Draft the undo again as with `--committed`, to see whether the files still have
    # committed changes of the turns.
    with_committed = _follow_and_decide(work, choice._replace(request=choice.request._replace(committed=True)))
    if not (with_committed.steps or with_committed.obstacles or with_committed.left or with_committed.cuts):
        # A commit may have the changes, but the files no longer do.
        return []
    if draft.left:
        return draft.left
    # The recorded changes do not show every commit, such as one that has renamed the file.
    return [
        KeptChange(path, "committed")
        for path in with_committed.steps
        if _is_new_in_head(work, path, choice.trails.get(path))
    ]


def _is_new_in_head(work: CheckoutChanges, path: str, trail: Trail | None) -> bool:
    """Return true if HEAD has had another version of ``path`` since the turns first wrote the file in this checkout."""
    # A trail has the path's recorded changes: `own` are those to undo, and `others` are all others since. `at_head` is
    # the version that HEAD had at the time of a change.
    if trail and any(entry.at_head not in (None, trail.own[0].at_head) for entry in trail.others):
        return True
    in_head = index.file_at(work.tree, refs.head(work.tree.git_dir), path)
    return (trail.own[0].at_head if trail else "") != (in_head.key if in_head else "")


def earlier_turn(work: CheckoutChanges, request: UndoRequest, turns: ChosenTurns) -> int:
    """Return the number of the last turn before ``turns`` that has something to undo, or 0. Raises: CheckoutError."""
    with_changes = turn_review.earlier_with_changes(work.store, request.writer, turns.turns[0])
    for turn in islice(with_changes, _MAX_SEARCHED_TURNS):
        if not plan(work, UndoRequest(request.writer, pathspecs=request.pathspecs, turn=turn.number)).is_empty:
            return turn.number
    return 0

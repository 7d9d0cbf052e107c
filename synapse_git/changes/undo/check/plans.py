"""Run all checks on the draft of an undo, and turn the draft into a `Plan`. Start at `check`.

A "turn" is an agent's work on one prompt. A `Trail` lists the recorded changes of one path.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.separability.divide import breaks_syntax
from synapse_git.changes.uncommitted.checkout_work import Work
from synapse_git.changes.undo.check import files, others_lines
from synapse_git.changes.undo.check.dependent_changes import DependencyFinder
from synapse_git.changes.undo.choose import doubts, trails
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.choose.trails import Trail
from synapse_git.changes.undo.model import steps as undo_steps
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import (
    KeptChange,
    LineRange,
    Offer,
    Updated,
)


class Plan(NamedTuple):
    """A checked undo, ready to be written.

    Attributes:
        steps: what to write to each path.
        obstacles: reasons to refuse the undo. If there are any, no step may be taken unless the undo is forced.
        left: the changes that stay in any case.
        cuts: the files' lines, as they were checked for dependencies.
        guessed: the paths with changes that are only probably the writer's; see `_guessed_paths`.
        with_markers: the paths that get conflict markers back.
        trails: the recorded changes of the paths whose index entries may be undone too.

    The other fields are as in `UndoResult`.
    """

    choice: Choice
    steps: Sequence[UndoStep]
    obstacles: Sequence[KeptChange]
    left: Sequence[KeptChange]
    cuts: Sequence[Cut]
    guessed: set[str]
    with_markers: set[str]
    trails: Mapping[str, Trail]
    ignored: Sequence[Updated]
    changes: Sequence[Offer]
    corrections: Sequence[LineRange]
    forced: Sequence[KeptChange]
    unparsable: Sequence[str]

    @property
    def is_empty(self) -> bool:
        return not (self.steps or self.obstacles or self.left or self.ignored)


def check(work: Work, choice: Choice, draft: Draft) -> Plan:
    """Run all checks on ``draft``, and return the plan. Raises: CheckoutError."""
    request = choice.request
    obstacles, left = list(draft.obstacles), list(draft.left)
    # These files cannot be written even by force.
    for find in (files.unconverted, files.open_databases, files.blocked):
        unwritable = list(find(work, draft))
        obstacles += unwritable
        draft = draft.without(kept_change.path for kept_change in unwritable)
    with_markers = files.with_returning_markers(work, draft)
    if not request.force:
        obstacles += _losses(work, choice, draft)
        # A turn merged a branch and resolved a conflict, so its undo would put `<<<<<<<` back into the file. Leave such
        # a file alone, unless it already had the markers when the turns began.
        resolved = list(files.resolved(work, with_markers - _as_the_turns_found_them(choice, draft)))
        draft = draft.without(kept_change.path for kept_change in resolved)
        if request.committed:
            obstacles += resolved
        else:
            left += resolved

    dependencies = DependencyFinder(work, choice, draft)
    cuts = [] if request.lists_changes else dependencies.cuts()
    conflicts = dependencies.conflicts(cuts)
    forced, unparsable = [], []
    if request.force:
        obstacles = [obstacle for obstacle in obstacles if obstacle.why != "unverified"]
        forced, unparsable, cuts = conflicts, _unparsable(draft), []
    elif not request.lists_changes:
        obstacles += conflicts
        # If a change that may be the user's blocks the undo, list all such changes in the refusal.
        obstacles += doubts.blocking(obstacles, left)

    corrections: list[LineRange] = []
    for part in draft.parts:
        if part.path in draft.steps:
            corrections += part.corrections
    return Plan(
        choice=choice,
        steps=[_with_places(step, draft) for step in draft.steps.values()],
        obstacles=obstacles,
        left=left,
        cuts=cuts,
        guessed=_guessed_paths(draft),
        with_markers=with_markers,
        trails=_trails_to_unstage(choice, draft),
        ignored=draft.ignored,
        changes=draft.chosen if draft.is_narrowed or request.lists_changes else (),
        corrections=corrections,
        forced=forced,
        unparsable=unparsable,
    )


def _guessed_paths(draft: Draft) -> set[str]:
    """Return the paths with changes that are only probably the writer's.

    The result is empty unless one of those changes may include something that the user saved. If one may, the files
    that were only reset or deleted are listed too. `UndoRequest.only_sure` leaves them alone as well, and a deletion
    may be half of a rename.
    """
    guessed: set[str] = set()
    if any(part.may_hold_a_save for part in draft.parts):
        for part in draft.parts:
            if part.is_guessed:
                guessed.update((part.path, part.paths.result))
    return guessed


def _losses(work: Work, choice: Choice, draft: Draft) -> list[KeptChange]:
    """Return an obstacle for each file in which the undo would remove more than the chosen changes."""
    named_trails = choice.named_trails(draft.steps)
    if choice.turns is None:
        # Check only the files that had no agent's changes at first. The writer may have created any other file itself,
        # earlier, and then deleting it is right.
        named_trails = trails.in_persons_files(work, named_trails)
    losses = list(files.older_than_the_changes(named_trails, draft))
    if choice.turns or draft.is_narrowed:
        refused = {loss.path for loss in losses}
        losses += [loss for loss in others_lines.obstacles(work, choice.request, draft) if loss.path not in refused]
    return [*losses, *files.with_hidden_content(work, draft)]


def _as_the_turns_found_them(choice: Choice, draft: Draft) -> set[str]:
    """Return the paths that go back to a version from before the first chosen turn's prompt.

    This excludes a version that Git wrote after the prompt.
    """
    if choice.turns is None:
        return set()
    return {path for path, span in draft.earlier.items() if span.start < choice.turns.start}


def _unparsable(draft: Draft) -> list[str]:
    """Return the paths whose syntax the undo would break."""
    paths = []
    for cut in draft.cuts.values():
        if cut.paths.result in draft.steps and not cut.is_earlier and breaks_syntax(cut):
            paths.append(cut.paths.result)
    return sorted(paths)


def _trails_to_unstage(choice: Choice, draft: Draft) -> dict[str, Trail]:
    """Return the trails of the paths whose index entries may be undone too."""
    named = choice.named_trails(draft.steps)
    # If only some changes were chosen, or committed changes are undone, keep only the files that are undone in full and
    # have none of those changes in HEAD.
    if not (draft.is_narrowed or choice.request.committed):
        return named
    whole = {path for path, step in draft.steps.items() if not (step.is_part or step.is_committed)}
    return {path: trail for path, trail in named.items() if path in whole}


def _with_places(step: UndoStep, draft: Draft) -> UndoStep:
    """Add the positions of the hunks to ``step``, if it keeps some changes of a text file and takes out others."""
    cut = draft.cuts.get(step.path)
    if cut and step.target and cut.is_divided and cut.paths.result == step.path and cut.content == step.target.content:
        return step._replace(places=undo_steps.places_of(cut))
    return step

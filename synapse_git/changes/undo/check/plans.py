"""Run all checks on a draft. The result is the plan of the undo."""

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
    """If there are ``obstacles``, no step may be taken unless the undo is forced. ``left``: these stay in any case.

    ``cuts``: what was checked for dependencies. ``guessed``: see `_guessed_paths`.
    ``with_markers``: those that get conflict markers. ``trails``: of the paths whose index entries may go back too.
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
    """Raises: CheckoutError."""
    request = choice.request
    obstacles, left = list(draft.obstacles), list(draft.left)
    # These files cannot be written even by force.
    for find in (files.unconverted, files.open_databases, files.blocked):
        found = list(find(work, draft))
        obstacles += found
        draft = draft.without(place.path for place in found)
    with_markers = files.with_returning_markers(work, draft)
    if not request.force:
        obstacles += _losses(work, choice, draft)
        resolved = list(files.resolved(work, with_markers - _as_the_turns_found_them(choice, draft)))
        draft = draft.without(place.path for place in resolved)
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
    """List the paths with changes that are only probably the writer's, if one may hold a save of the person's.

    Then the reset and deleted files are listed too: `UndoRequest.only_sure` leaves them, and one may be half of a
    rename.
    """
    guessed: set[str] = set()
    if any(part.may_hold_a_save for part in draft.parts):
        for part in draft.parts:
            if part.is_guessed:
                guessed.update((part.path, part.paths.result))
    return guessed


def _losses(work: Work, choice: Choice, draft: Draft) -> list[KeptChange]:
    """Where the undo would remove more than the chosen changes."""
    named = choice.named_trails(draft.steps)
    if choice.turns is None:
        named = trails.in_persons_files(work, named)  # any other file may be the writer's own from earlier
    losses = list(files.older_than_the_changes(named, draft))
    if choice.turns or draft.is_narrowed:
        refused = {place.path for place in losses}
        losses += [place for place in others_lines.obstacles(work, choice.request, draft) if place.path not in refused]
    return [*losses, *files.with_hidden_content(work, draft)]


def _as_the_turns_found_them(choice: Choice, draft: Draft) -> set[str]:
    """The files that go back to a version from before the first prompt, and not to one that Git wrote after it."""
    if choice.turns is None:
        return set()
    return {path for path, span in draft.earlier.items() if span.start < choice.turns.start}


def _unparsable(draft: Draft) -> list[str]:
    paths = []
    for cut in draft.cuts.values():
        if cut.paths.result in draft.steps and not cut.is_earlier and breaks_syntax(cut):
            paths.append(cut.paths.result)
    return sorted(paths)


def _trails_to_unstage(choice: Choice, draft: Draft) -> dict[str, Trail]:
    named = choice.named_trails(draft.steps)
    if not (draft.is_narrowed or choice.request.committed):
        return named
    whole = {path for path, step in draft.steps.items() if not (step.is_part or step.is_committed)}
    return {path: trail for path, trail in named.items() if path in whole}


def _with_places(step: UndoStep, draft: Draft) -> UndoStep:
    cut = draft.cuts.get(step.path)
    if cut and step.target and cut.is_divided and cut.paths.result == step.path and cut.content == step.target.content:
        return step._replace(places=undo_steps.places_of(cut))
    return step

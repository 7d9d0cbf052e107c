"""Run all checks on the draft of an undo, and turn the draft into a `Plan`. Start at `check`.

The draft says what each file would become: it has a "step" that writes or deletes each path. Say it takes out the agent
Ana's `def total():`, and Ben has since added a call of `total`. The checks find that, and add an "obstacle": a reason
to refuse the whole undo, unless it is forced. A lesser problem only leaves one file out, and is reported in ``left``.

An undo covers some of an agent's "turns" (its work on one prompt each), or all changes of one writer. In the second
case, ``choice.turns`` is None. A draft is "narrowed" if the user picked single hunks. A `Cut` says which lines of a
text file the result keeps. A `Trail` lists the recorded changes of one path, from the first undone change on.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from synapse_git.changes.separability.cuts import Cut
from synapse_git.changes.separability.divide import breaks_syntax
from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges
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
        ignored: the Git-ignored files that the turns changed, and that stay as they are.
        changes: the single changes that were listed or picked. Empty for a full undo.
        corrections: the user's edits of the agent's lines that are undone too.
        forced: the dependent changes that a forced undo overrides.
        unparsable: the files whose syntax a forced undo breaks.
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


def check(work: CheckoutChanges, choice: Choice, draft: Draft) -> Plan:
    """Run all checks on ``draft``, and return the plan. Raises: CheckoutError."""
    request = choice.request
    obstacles, left = list(draft.obstacles), list(draft.left)
    # Some files cannot be written even by force: their Git filter cannot run, they are databases with an open log, or
    # another file is in the way.
    for find in (files.unconverted, files.open_databases, files.blocked):
        unwritable = list(find(work, draft))
        obstacles += unwritable
        draft = draft.without(kept_change.path for kept_change in unwritable)
    with_markers = files.with_returning_markers(work, draft)
    if not request.force:
        obstacles += _losses(work, choice, draft)
        # A turn merged a branch and resolved a conflict, so its undo would put `<<<<<<<` back into the file. Leave such
        # a file alone, unless it already had the markers when the turns began.
        resolved = list(files.resolved(work, with_markers - _restored_from_before_turns(choice, draft)))
        draft = draft.without(kept_change.path for kept_change in resolved)
        if request.committed:
            obstacles += resolved
        else:
            left += resolved

    # Find the changes that stay but depend on the undone ones. A request that only lists the changes, as the first
    # step of `undo --patch`, skips this: nothing has been picked yet.
    dependencies = DependencyFinder(work, choice, draft)
    cuts = [] if request.lists_changes else dependencies.cuts()
    conflicts = dependencies.conflicts(cuts)
    forced, unparsable = [], []
    if request.force:
        # "unverified" means that a file's recorded line owners do not fit HEAD's version. A forced undo writes such a
        # file anyway, so that is not reported.
        obstacles = [obstacle for obstacle in obstacles if obstacle.why != "unverified"]
        forced, unparsable, cuts = conflicts, _unparsable(draft), []
    elif not request.lists_changes:
        obstacles += conflicts
        # If a change that may be the user's blocks the undo, list all such changes in the refusal.
        obstacles += doubts.blocking(obstacles, left)

    corrections = [*part.corrections for part in draft.parts if part.path in draft.steps]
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

    Say a.py changed and b.py vanished while the agent ran a script that names neither. The user may have saved a.py at
    that moment, so both paths are returned for a warning. b.py is included because the way to keep a.py,
    `UndoRequest.only_sure`, keeps that deletion too, and because a deletion may be half of a rename. If files were only
    deleted or reset, the undo cannot take out a save, and the result is empty.
    """
    guessed: set[str] = set()
    if any(part.may_hold_a_save for part in draft.parts):
        for part in draft.parts:
            if part.is_guessed:
                guessed.update((part.path, part.paths.result))
    return guessed


def _losses(work: CheckoutChanges, choice: Choice, draft: Draft) -> list[KeptChange]:
    """Return an obstacle for each file in which the undo would remove more than the chosen changes."""
    # The undo would delete a file that existed before the chosen changes.
    named_trails = choice.named_trails(draft.steps)
    if choice.turns is None:
        # When all of Ana's changes are undone, she may have created the file herself, before its trail begins. Deleting
        # it is then right. So check only the files that had no agent's changes when their trail began.
        named_trails = trails.in_persons_files(work, named_trails)
    losses = list(files.older_than_the_changes(named_trails, draft))
    # The undo would remove a line that the history records as somebody else's.
    if choice.turns or draft.is_narrowed:
        refused = {loss.path for loss in losses}
        losses += [loss for loss in others_lines.obstacles(work, choice.request, draft) if loss.path not in refused]
    # The undo would lose what a clean filter keeps out of Git, such as the outputs in a notebook.
    return [*losses, *files.with_hidden_content(work, draft)]


def _restored_from_before_turns(choice: Choice, draft: Draft) -> set[str]:
    """Return the paths that go back to a version which they already had at the first chosen turn's prompt.

    If the user ran `git merge` and then asked the agent to resolve the conflict, the version with the markers counts.
    If the agent ran `git merge` itself, that version is younger than the prompt, and does not count.
    """
    if choice.turns is None:
        return set()
    # `draft.earlier` has the period in which each file had the version that it goes back to.
    return {path for path, span in draft.earlier.items() if span.start < choice.turns.start}


def _unparsable(draft: Draft) -> list[str]:
    """Return the paths whose syntax the undo would break. A version that a file once had (``is_earlier``) is exempt."""
    written = (cut for cut in draft.cuts.values() if cut.paths.result in draft.steps)
    return sorted(cut.paths.result for cut in written if not cut.is_earlier and breaks_syntax(cut))


def _trails_to_unstage(choice: Choice, draft: Draft) -> dict[str, Trail]:
    """Return the trails of the paths whose index entries may be undone too, as after the agent's `git mv a.py b.py`."""
    named = choice.named_trails(draft.steps)
    if not (draft.is_narrowed or choice.request.committed):
        return named
    # Only some changes were picked, or committed changes are undone. Keep only the files that are undone in full and
    # have none of those changes in HEAD.
    whole = {path for path, step in draft.steps.items() if not (step.is_part or step.is_committed)}
    return {path: trail for path, trail in named.items() if path in whole}


def _with_places(step: UndoStep, draft: Draft) -> UndoStep:
    """Add the positions of the undone hunks to ``step``, if it keeps some changes of a text file and takes out others.

    If Ana and Ben have each added a `retry()`, a diff could not tell which of the two the undo removes. The positions
    let the history record that exactly.
    """
    cut = draft.cuts.get(step.path)
    if cut and step.target and cut.is_divided and cut.paths.result == step.path and cut.content == step.target.content:
        return step._replace(places=undo_steps.places_of(cut))
    return step

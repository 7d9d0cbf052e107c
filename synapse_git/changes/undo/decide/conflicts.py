"""Describe why a whole file cannot be undone. Conflicts at single lines come from `check.dependent_changes`.

Say the agent Ana replaced logo.png, and Ben then replaced it again. Ben has "built on" her change, and the report names
him. A `FilePart` has the facts about the file: ``others`` are the writers of such later changes, and ``now.mode`` is 0
if the file is deleted. ``choice.turns`` is None if all of Ana's changes are undone, and not those of single prompts.
"""

from synapse_git.changes.uncommitted.checkout_work import names_of
from synapse_git.changes.undo.choose.choice import Choice
from synapse_git.changes.undo.model.parts import CommittedTurns, FilePart
from synapse_git.changes.undo.model.steps import ONE_PIECE
from synapse_git.changes.undo.request import KeptChange
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.writers import Writers


def renamed_again(choice: Choice, part: FilePart) -> KeptChange:
    """Report that the undone changes renamed the file, and that a later change renamed it again."""
    return _built_on(choice, part, part.later_renamers, "the file was renamed again")


def in_one_piece(choice: Choice, part: FilePart) -> KeptChange:
    """Report later changes to a file that cannot be undone line by line, as it is binary, filtered or deleted."""
    if not part.now.mode:
        return _built_on(choice, part, part.others, "the file was deleted since")
    conflict = _built_on(choice, part, part.others, "the file was changed since")
    if part.is_filtered and not isinstance(part.changes, CommittedTurns):
        return KeptChange(part.path, "filtered", conflict.writers, detail=ONE_PIECE)
    return conflict


def in_new_file(choice: Choice, part: FilePart) -> KeptChange:
    """Report later changes to a file that the undone changes created."""
    # Name the writers whose lines would stay. If the lines show none, name all later writers.
    builders = choice.strip(line_owners.owners(part.lines or ())) or part.others
    return _built_on(choice, part, builders, "the file was changed since")


def _built_on(choice: Choice, part: FilePart, builders: Writers, detail: str) -> KeptChange:
    if choice.turns:
        return choice.turns.built_on(part.path, builders, detail=detail)
    # This undo relies on the recorded owners of the lines, which do not show who wrote first. So leave out ``detail``,
    # which says that the other change came later.
    return KeptChange(part.path, "built_on", names_of(builders))

"""A turn's undo may take out no line that `diff` shows as somebody else's.

A turn is replayed from entries, and `diff` reads the line owners. Where the two disagree, the owners decide.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache

from synapse_git.changes.uncommitted.checkout_work import FileWork, Work, names_of
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import KeptChange, UndoRequest
from synapse_git.history.lines import import_owners, line_matching
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import YOU, Writers


def obstacles(work: Work, request: UndoRequest, draft: Draft) -> Iterator[KeptChange]:
    """An obstacle for each file that would lose such a line. One that goes back to another file is not lost."""
    remaining = cache(lambda: _remaining_lines(draft))
    taken_along = {part.path: set(map(bytes.rstrip, part.taken_along)) for part in draft.parts}
    refused = {obstacle.path for obstacle in draft.obstacles}
    for path in sorted(draft.steps.keys() - refused):
        file = work.file(path)
        if file is None or _is_all_chosen(file, draft.steps[path], request) or file.is_filtered:
            continue
        lines = file.owned.lines
        if lines and draft.steps[path].is_committed and file.renamed_from:
            lines = file.against(file.renamed_from).lines  # a rename does not make committed lines the mover's
        if lines and (target := draft.steps[path].target):
            lines = list(import_owners.reorder_through(lines, line_matching.split(target.content or b"")))
        present = [line for line in lines or () if not line.removed_by]
        for number, line in enumerate(present, 1):
            if line.text.rstrip() in taken_along.get(path, ()):
                continue
            if _is_others(line, request) and fingerprint(line.text) not in remaining():
                yield KeptChange(path, "shared", names_of(line.added_by), number)
                break


def _is_all_chosen(file: FileWork, step: UndoStep, request: UndoRequest) -> bool:
    """Has nobody else a line in the file? This spares most files the search, and a call of Git."""
    if step.is_committed and file.renamed_from:
        return False
    return all(request.selects(owner) and not owner.is_doubtful for owner in file.owners)


def _remaining_lines(draft: Draft) -> set[bytes]:
    remaining = set[bytes]()
    for step in draft.steps.values():
        if step.target and step.target.content:
            remaining.update(map(fingerprint, line_matching.split(step.target.content)))
    return remaining


def persons_paths(work: Work, request: UndoRequest, steps: Sequence[UndoStep]) -> list[str]:
    """The paths from which ``steps`` would remove lines that are, or may be, the person's. Raises: CheckoutError."""
    missing = Counter[bytes]()
    persons: dict[str, set[bytes]] = {}
    paths = []
    for step in steps:
        file = work.file(step.path)
        if step.target:
            missing.subtract(map(fingerprint, line_matching.split(step.target.content or b"")))
        if file is None or not file.mode:
            continue
        if file.owned.lines is None:
            loses_all_changes = (step.target is None or step.deletes) and not step.moves_to
            if loses_all_changes and _may_be_persons(file.owned.owners):
                paths.append(step.path)
            continue
        content = step.target.content if step.target else None
        for line in import_owners.reorder_through(file.owned.lines, line_matching.split(content or b"")):
            if line.removed_by or not is_significant(line.text):
                continue
            goes_back = line.touch_up and not step.deletes and any(map(request.selects, line.touch_up.by))
            if _may_be_persons(line.added_by) and not goes_back:
                persons.setdefault(step.path, set()).add(fingerprint(line.text))
                missing[fingerprint(line.text)] += 1
            elif step.target and not line.added_by:  # an equal line of HEAD does not stand in for the person's
                missing[fingerprint(line.text)] += 1
    for path, texts in persons.items():
        if any(missing[text] > 0 for text in texts):
            paths.append(path)
    return sorted(paths)


def _may_be_persons(owners: Writers) -> bool:
    return any(YOU in owner.candidates and owner.how != "git" for owner in owners)


def _is_others(line: Line, request: UndoRequest) -> bool:
    """A line that the agent has touched up goes back to another text, and so is not looked for."""
    if not line.added_by or line.touch_up or not is_significant(line.text):
        return False
    owners = (owner for owner in line.added_by if request.with_doubtful or not owner.is_doubtful)
    return not any(owner.may_be(request.writer) or request.selects(owner) or owner.how == "git" for owner in owners)

"""Keep an undo from removing lines that belong to somebody else.

The history records "line owners": who added or removed each uncommitted line, as `synapse-git diff` shows it. But the
undo of a turn (an agent's work on one prompt) works out its result separately, by applying the recorded edits again.
Say that result lacks `save()`, which the line owners give to Ben. Then the line owners win, and `obstacles` stops the
undo.

`persons_paths` finds the user's lines that a forced undo would remove.

Both look at the undo's "steps". A step's ``target`` is the version to write, where None stands for HEAD's version.
Lines are compared by `fingerprint`, which ignores layout. A line that is not "significant", such as `}`, is skipped.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cache

from synapse_git.changes.uncommitted.checkout_work import CheckoutChanges, FileWork, names_of
from synapse_git.changes.undo.model.drafts import Draft
from synapse_git.changes.undo.model.steps import UndoStep
from synapse_git.changes.undo.request import KeptChange, UndoRequest
from synapse_git.history.lines import import_owners, line_matching
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_owners import Line
from synapse_git.history.lines.writers import YOU, Writers


def obstacles(work: CheckoutChanges, request: UndoRequest, draft: Draft) -> Iterator[KeptChange]:
    """Yield an obstacle for each file that would lose a line of somebody else's.

    A line that the undo moves back to another file does not count as lost.
    """
    # This is computed at most once, and only if some line of somebody else's has to be looked up.
    remaining = cache(lambda: _remaining_lines(draft))
    # These are the others' lines that are deliberately undone with the chosen changes, such as the user's corrections.
    taken_along = {part.path: set(map(bytes.rstrip, part.taken_along)) for part in draft.parts}
    refused = {obstacle.path for obstacle in draft.obstacles}
    for path in sorted(draft.steps.keys() - refused):
        # `file` is None if the path has no uncommitted changes. A file with a Git filter cannot be compared by line.
        step, file = draft.steps[path], work.file(path)
        if file is None or _is_all_chosen(file, step, request) or file.is_filtered:
            continue
        lines = file.owned.lines
        if lines and step.is_committed and file.renamed_from:
            # The turn's lines are committed in a.py, and Ben then ran `mv a.py b.py`. HEAD has no b.py, so all of its
            # lines are recorded as Ben's. Compare the file with HEAD's a.py instead.
            lines = file.against(file.renamed_from).lines
        if lines and step.target:
            # Ben added `c` to Ana's `from m import a, b`. Her undo leaves `from m import a, c`, which is not the text
            # of his line. Rewrite the history as if he had written that text first, so that it is no loss.
            lines = list(import_owners.reorder_through(lines, line_matching.split(step.target.content or b"")))
        present = [line for line in lines or () if not line.removed_by]
        for number, line in enumerate(present, 1):
            if line.text.rstrip() in taken_along.get(path, ()):
                continue
            if _must_remain(line, request) and fingerprint(line.text) not in remaining():
                yield KeptChange(path, "shared", names_of(line.added_by), number)
                break


def _is_all_chosen(file: FileWork, step: UndoStep, request: UndoRequest) -> bool:
    """Return true if all changes in the file are certainly the requested writer's.

    This shortcut saves the search of the lines, and a call of Git, for most files.
    """
    # The recorded owners of a renamed file are not those that `obstacles` compares.
    if step.is_committed and file.renamed_from:
        return False
    return all(request.selects(owner) and not owner.is_doubtful for owner in file.owners)


def _remaining_lines(draft: Draft) -> set[bytes]:
    """Return the fingerprints of all lines in the contents that the undo would write."""
    remaining = set[bytes]()
    for step in draft.steps.values():
        if step.target and step.target.content:
            remaining.update(map(fingerprint, line_matching.split(step.target.content)))
    return remaining


def persons_paths(work: CheckoutChanges, request: UndoRequest, steps: Sequence[UndoStep]) -> list[str]:
    """Return the paths from which ``steps`` would remove lines that are, or may be, the user's.

    Raises: CheckoutError.
    """
    # For each text, count the lines that must remain, minus those that the steps write to any file. A positive count
    # means that a line is lost.
    missing = Counter[bytes]()
    users_lines: dict[str, set[bytes]] = {}
    paths = []
    for step in steps:
        file = work.file(step.path)
        if step.target:
            missing.subtract(map(fingerprint, line_matching.split(step.target.content or b"")))
        if file is None or not file.mode:
            continue
        if file.owned.lines is None:
            # The file has no line owners, as with the user's edit of logo.png. That edit is lost if the file is reset
            # to HEAD or deleted, unless the content lives on under its earlier name (`moves_to`).
            loses_all_changes = (step.target is None or step.deletes) and not step.moves_to
            if loses_all_changes and _may_include_user(file.owned.owners):
                paths.append(step.path)
            continue
        content = step.target.content if step.target else None
        # The import lines are reordered for the same reason as in `obstacles`.
        for line in import_owners.reorder_through(file.owned.lines, line_matching.split(content or b"")):
            if line.removed_by or not is_significant(line.text):
                continue
            # If the undone writer has only renamed something in the user's line or reformatted it, the line goes back
            # to its earlier text and is not lost.
            only_loses_touch_up = line.touch_up and not step.deletes and any(map(request.selects, line.touch_up.by))
            if _may_include_user(line.added_by) and not only_loses_touch_up:
                users_lines.setdefault(step.path, set()).add(fingerprint(line.text))
                missing[fingerprint(line.text)] += 1
            elif step.target and not line.added_by:
                # HEAD has a `return None`, and the user has added another. Count both, so that HEAD's line in the
                # result cannot pass for the user's.
                missing[fingerprint(line.text)] += 1
    for path, texts in users_lines.items():
        if any(missing[text] > 0 for text in texts):
            paths.append(path)
    return sorted(paths)


def _may_include_user(owners: Writers) -> bool:
    return any(YOU in owner.candidates and owner.how != "git" for owner in owners)


def _must_remain(line: Line, request: UndoRequest) -> bool:
    """Return true if somebody else added the line, so that its text must remain after the undo.

    >>> from synapse_git.history.lines.writers import Writer
    >>> ben, undo_ana = frozenset({Writer(("ben",))}), UndoRequest(writer="ana")
    >>> [_must_remain(line, undo_ana) for line in (Line(b"save()", ben), Line(b"}", ben), Line(b"save()"))]
    [True, False, False]
    """
    # The agent renamed `load` in Ben's line, which is now `read(path)` and has a `touch_up`. The undo makes it
    # `load(path)` again. Looking for its current text would wrongly report a loss.
    if not line.added_by or line.touch_up or not is_significant(line.text):
        return False
    # A "doubtful" line, by "ana or you", must remain too, unless the request has `--with-doubtful`. A line that a merge
    # wrote (`how` is "git") need not remain.
    owners = (owner for owner in line.added_by if request.with_doubtful or not owner.is_doubtful)
    return not any(owner.may_be(request.writer) or request.selects(owner) or owner.how == "git" for owner in owners)

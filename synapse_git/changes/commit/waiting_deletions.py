"""Find deletions that cannot be committed because they are in code that somebody else has moved.

Say Ben moves a function, and Ana then deletes one of its lines at the new location. HEAD does not have the line there.
So a commit of Ana's changes without Ben's move would silently lack her deletion.
"""

from collections.abc import Iterable, Iterator, Sequence

from synapse_git.changes.separability import moved_code
from synapse_git.changes.separability.cuts import Dependency
from synapse_git.changes.uncommitted import moved_lines
from synapse_git.changes.uncommitted.checkout_work import FileWork
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.writers import Chosen


def find_dependencies(skipped: Iterable[FileWork], files: Sequence[FileWork], chosen: Chosen) -> Iterator[Dependency]:
    """Yield a dependency on the move for the first such deletion by a ``chosen`` writer in each skipped file.

    ``skipped`` has those of ``files`` that were requested, but contribute nothing to the commit.
    """
    for file in skipped:
        if not any(map(chosen, file.owners)):
            continue
        lines = file.divisible_lines or []
        for index, line in enumerate(lines):
            # `is_moved` marks a removed line that HEAD has elsewhere. Whoever is in its `added_by` has only moved it
            # here.
            is_deleted = line.is_moved and any(map(chosen, line.removed_by)) and is_significant(line.text)
            if is_deleted and not _is_deleted_at_old_place(line.text, files, chosen):
                number = 1 + len(line_owners.current(lines[:index]))
                yield Dependency(file.path, number, "move", line.removed_by, line.added_by, moved_code.NEEDS_MOVE)
                break


def _is_deleted_at_old_place(text: bytes, files: Sequence[FileWork], chosen: Chosen) -> bool:
    for file in files:
        for line in moved_lines.removed_from_head(file.state.ownership):
            if fingerprint(line.text) == fingerprint(text) and any(map(chosen, line.removed_by)):
                return True
    return False

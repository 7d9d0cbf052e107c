"""Find the deletions in code that another writer has moved, which a commit without that move would silently lack."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from synapse_git.changes.separability import moved_code
from synapse_git.changes.separability.cuts import Dependency
from synapse_git.changes.uncommitted import moved_lines
from synapse_git.changes.uncommitted.checkout_work import FileWork
from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.writers import Chosen


def find_dependencies(skipped: Iterable[FileWork], files: Sequence[FileWork], chosen: Chosen) -> Iterator[Dependency]:
    """Tie such deletions to the move. ``skipped``: those of ``files`` that were asked for, and add nothing to HEAD."""
    for file in skipped:
        if not any(map(chosen, file.owners)):
            continue
        lines = file.divisible_lines or []
        for index, line in enumerate(lines):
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

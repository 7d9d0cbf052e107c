"""Notice that changes in a file have passed to another owner, as by `synapse-git adopt`. Start at `has_happened`.

In the examples, the agent Ben is being undone. The undo would like to restore the file's version from before his first
edit. But if Ana has since adopted one of Ben's changes, that would undo a change which is now hers.

The edit history does not record an adoption. So this module compares who owned the file's changes before Ben's first
edit with who owns them now. The function ``others_among`` gets a set of writers, and returns it without Ben.
"""

from collections.abc import Set

from synapse_git.changes.turns.file_versions import MISSING
from synapse_git.changes.uncommitted.checkout_work import FileWork
from synapse_git.changes.uncommitted.separation import OwnerFilter
from synapse_git.changes.undo.follow.code_lines import code_of, undone_by_lines
from synapse_git.history.lines.line_matching import count_code
from synapse_git.history.lines.writers import names
from synapse_git.history.storage.records import Entry


def has_happened(
    file: FileWork, first_edit: Entry, earlier_code: Set[bytes], others_among: OwnerFilter, *, has_moved_lines_in: bool
) -> bool:
    """Return true if the file shows one of three signs of an adoption since Ben's ``first_edit``.

    Args:
        file: the file as it is now. Nobody but Ben has written it since ``first_edit``.
        earlier_code: the lines of the version before ``first_edit``, without their layout.
        has_moved_lines_in: the file has lines of other writers that the earlier version lacks.
    """
    # Ana has changes in the file now, had none before, and has not written it since. So she has adopted them, unless
    # Ben brought her lines here, by moving them or by renaming her file.
    if _has_new_owner(file, first_edit, others_among) and not has_moved_lines_in:
        was_renamed = file.origin is not None
        if not was_renamed:
            return True
    if not earlier_code:
        return False

    # Find the lines that the earlier version has, and that the file would lack if only Ben's lines were taken out.
    without_writers_lines = undone_by_lines(file, others_among) or MISSING
    only_in_earlier = earlier_code - code_of(without_writers_lines.content).keys()

    # Ben deleted the committed line `import re`, and Ana has adopted that deletion. The line must not come back.
    if only_in_earlier & _newly_removed_by_others(file, first_edit, others_among):
        return True
    # Ana had added `check()`, and Ben has adopted her changes. The line is now his, so the undo must remove it.
    return _has_lost_owner(file, first_edit) and bool(only_in_earlier & _added_by_writer(file, others_among))


def _has_new_owner(file: FileWork, first_edit: Entry, others_among: OwnerFilter) -> bool:
    """Return true if somebody other than Ben has changes in the file now, and had none before ``first_edit``."""
    # Compare names, since two records of one agent may differ in details, such as how sure the attribution is.
    owners_before = set(names(first_edit.owners))
    other_owners_now = set(names(others_among(file.owned.owners)))
    return bool(other_owners_now - owners_before)


def _has_lost_owner(file: FileWork, first_edit: Entry) -> bool:
    """Return true if somebody had changes in the file before ``first_edit``, and has none now."""
    owners_before = set(names(first_edit.owners))
    owners_now = set(names(file.owned.owners))
    return bool(owners_before - owners_now)


def _added_by_writer(file: FileWork, others_among: OwnerFilter) -> set[bytes]:
    """Return the file's present lines that count as added by Ben alone."""
    added = [line for line in file.owned.lines or () if line.added_by and not line.removed_by]
    return set(count_code(line.text for line in added if not others_among(line.added_by)))


def _newly_removed_by_others(file: FileWork, first_edit: Entry, others_among: OwnerFilter) -> set[bytes]:
    """Return the committed lines that count as removed by others, and that the file still had before ``first_edit``."""
    committed_lines = [line for line in file.owned.lines or () if not line.added_by]
    removed = count_code(line.text for line in committed_lines if others_among(line.removed_by))
    return set(removed - count_code(_committed_lines_missing_before(first_edit)))


def _committed_lines_missing_before(edit: Entry) -> list[bytes]:
    """Return the committed lines that somebody had already removed before ``edit``."""
    if edit.ownership is None or edit.ownership.runs is None:
        return []
    # `ownership` describes the earlier version as runs of lines with equal owners. Only removed runs have `texts`.
    return [*run.texts for run in edit.ownership.runs if not run.added_by]

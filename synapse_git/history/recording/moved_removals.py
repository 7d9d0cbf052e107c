"""Find the file to which a rename has taken somebody's removal of a line. Start at `find_file`.

Ana removes `import re` from a.py, and Ben then runs `mv a.py b.py`. The history does not store the rename itself. But
its record of b.py has the line `import re` as added by Ben, since b.py is new, and as removed by Ana.

This module does no I/O.
"""

from collections.abc import Iterable, Sequence

from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.storage.file_owners import Run
from synapse_git.history.storage.records import FileState


def find_file(files: Iterable[FileState], removals: Sequence[Undone], mover: Writer) -> FileState | None:
    """Return the file to which ``mover`` has taken one of ``removals``, or None."""
    for file in files:
        for run in file.ownership.runs or ():
            was_moved_while_removed = bool(run.removed_by) and may_include(run.added_by, mover)
            if was_moved_while_removed and any(_is_same_removal(run, removal) for removal in removals):
                return file
    return None


def may_include(writers: Writers, writer: Writer) -> bool:
    """Return true if ``writer`` may be one of ``writers``. A writer can be a guess among several agents."""
    return any(other.overlaps(writer) for other in writers)


def _is_same_removal(run: Run, removal: Undone) -> bool:
    """Return true if a ``run`` of removed lines has the remover of ``removal``, and one of its lines."""
    if not overlap(removal.owners, run.removed_by):
        return False
    lines = {fingerprint(text) for text in run.texts if is_significant(text)}
    return not lines.isdisjoint(removal.removed)

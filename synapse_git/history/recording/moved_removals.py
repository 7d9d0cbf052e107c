"""Find the file to which a rename has taken somebody's removal of a line. Call `candidates`, and then `find_file`.

Ana removes `import re` from a.py, and Ben, the "mover", then runs `mv a.py b.py`. The history does not store the rename
itself. But it leaves a trace in the records of both files:

- a.py was deleted by Ben, and had Ana's removal before. If he has written a new a.py since, he shares her removal.
- b.py has the line `import re` as added by Ben, since the file is new, and as removed by Ana.

This module does no I/O.
"""

from collections.abc import Iterable, Sequence

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage.file_owners import Run
from synapse_git.history.storage.records import FileState


def candidates(draft: Draft, mover: Writer) -> list[Undone]:
    """Return the removals that show the first trace. ``draft`` is a write of a.py that is about to be stored."""
    if draft.reading.old is None or draft.owned.lines is None:
        return []
    record = draft.reading.old.ownership
    # Only a deleted file's record has ``removals``. It lists the deletion itself first.
    if record.removals:
        deletion, *earlier_removals = record.removals
        return earlier_removals if _includes(deletion.owners, mover) else []
    # The record is short, and shows that most files have no shared removal. That saves a search of all lines.
    if not any(_is_shared_by(run.removed_by, mover) for run in record.runs or ()):
        return []
    return [hunk for hunk in line_owners.removed_hunks(draft.owned.lines) if _is_shared_by(hunk.owners, mover)]


def find_file(files: Iterable[FileState], removals: Sequence[Undone], mover: Writer) -> FileState | None:
    """Return the file that shows the second trace for one of ``removals``, or None."""
    for file in files:
        for run in file.ownership.runs or ():
            was_moved_while_removed = bool(run.removed_by) and _includes(run.added_by, mover)
            if was_moved_while_removed and any(_is_same_removal(run, removal) for removal in removals):
                return file
    return None


def _is_same_removal(run: Run, removal: Undone) -> bool:
    """Return true if a ``run`` of removed lines has the remover of ``removal``, and one of its lines."""
    if not overlap(removal.owners, run.removed_by):
        return False
    lines = {fingerprint(text) for text in run.texts if is_significant(text)}
    return not lines.isdisjoint(removal.removed)


def _is_shared_by(removers: Writers, mover: Writer) -> bool:
    return len(removers) > 1 and _includes(removers, mover)


def _includes(writers: Writers, mover: Writer) -> bool:
    return overlap(writers, frozenset({mover}))

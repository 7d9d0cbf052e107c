"""Find the file to which a rename has taken somebody's removal of a line. Call `candidates`, and then `find_file`.

Ana removes `import re` from a.py, and Ben, the "mover", then runs `mv a.py b.py`. The history does not store renames.
It stores who has added and removed each line since HEAD, so the two files are on record like this:

    a.py    deleted by Ben; before that, `import re` removed by Ana
    b.py    all lines added by Ben, since the file is new; `import re` also removed by Ana

If Ben then writes a new a.py, its record has `import re` as removed by both of them. This module does no I/O.
"""

from collections.abc import Iterable, Sequence

from synapse_git.history.lines import line_owners
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.storage.file_owners import Ownership, Run
from synapse_git.history.storage.records import FileState

type RemovedHunk = Undone
"""Its ``owners`` have removed the lines whose fingerprints are in ``removed``."""


def candidates(record: Ownership, lines: Sequence[Line], mover: Writer) -> list[RemovedHunk]:
    """Return the hunks of a.py that ``mover`` may have taken along, from its ``record`` and its present ``lines``."""
    is_deleted = bool(record.removals)
    if is_deleted:
        return _removed_before_deletion(record, mover)
    return _removed_by_both(record, lines, mover)


def _removed_before_deletion(record: Ownership, mover: Writer) -> list[RemovedHunk]:
    deletion, *earlier = record.removals
    return earlier if _includes(deletion.owners, mover) else []


def _removed_by_both(record: Ownership, lines: Sequence[Line], mover: Writer) -> list[RemovedHunk]:
    def is_shared(removers: Writers) -> bool:
        return len(removers) > 1 and _includes(removers, mover)

    # The record groups the lines into a few runs. So this check is quick, and saves a search of all lines.
    if not any(is_shared(run.removed_by) for run in record.runs or ()):
        return []
    return [hunk for hunk in line_owners.removed_hunks(lines) if is_shared(hunk.owners)]


def find_file(files: Iterable[FileState], hunks: Sequence[RemovedHunk], mover: Writer) -> FileState | None:
    """Return b.py: the file that has a line of ``hunks`` on record as added by ``mover``, and as removed."""
    for file in files:
        for run in file.ownership.runs or ():
            is_added_and_removed = _includes(run.added_by, mover) and bool(run.removed_by)
            if is_added_and_removed and any(_is_same_removal(run, hunk) for hunk in hunks):
                return file
    return None


def _is_same_removal(run: Run, hunk: RemovedHunk) -> bool:
    """Return true if a run of removed lines has the remover of ``hunk``, and one of its lines."""
    if not overlap(hunk.owners, run.removed_by):
        return False
    fingerprints = {fingerprint(text) for text in run.texts if is_significant(text)}
    return not fingerprints.isdisjoint(hunk.removed)


def _includes(writers: Writers, mover: Writer) -> bool:
    return any(writer.overlaps(mover) for writer in writers)

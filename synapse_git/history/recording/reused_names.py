"""Record who has removed the lines of HEAD from a file whose name is used again after a rename. Start at `follow`.

    1. Ana removes `import re` from a.py.
    2. Ben, the "mover", runs `mv a.py b.py`. Her removal moves to b.py.
    3. Ben writes a new a.py. Compared with HEAD, this file lacks `import re` too.

After step 3, Ana and Ben share the removal in a.py. Otherwise a patch of Ben's changes alone would keep the line in
a.py and also add it to b.py, as if he had copied it. If Ben moves b.py back to a.py, the removal is Ana's alone again.

A `Draft` is a write of a.py that is about to be stored.
"""

from collections.abc import Callable, Sequence
from functools import cache
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.history.lines import line_owners, same_file
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.recording import moved_removals
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.recording.moved_removals import may_include
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store


class _DeletedFile(NamedTuple):
    """The record of a.py after step 2: who has deleted it, and which lines had been removed from it before."""

    deleted_by: Writers
    earlier_removals: list[Undone]

    @classmethod
    def of(cls, record: Ownership) -> _DeletedFile | None:
        if not record.removals:
            return None
        deletion, *earlier_removals = record.removals
        return cls(deletion.owners, earlier_removals)


def follow(store: Store, worktree: int, drafts: Sequence[Draft]) -> None:
    """Correct the removers in each draft whose writer has earlier renamed the file at that path."""
    recorded_files = cache(lambda: store.files(worktree, FileSet.NOT_IGNORED))
    for draft in drafts:
        mover = draft.cause.writer
        removals = _possibly_moved_removals(draft, mover)
        if not removals:
            continue
        other_files = (state for path, state in recorded_files().items() if path != draft.path)
        renamed = moved_removals.find_file(other_files, removals, mover)
        if renamed is None:
            continue
        was_missing = not draft.old.mode
        if _writes_content_of(draft, renamed, store):
            _unshare_removals(draft, mover)
        elif was_missing:
            _share_removals(draft, mover)


# ---- what has happened to the file ----


def _possibly_moved_removals(draft: Draft, mover: Writer) -> list[Undone]:
    """Return the removals in a.py that ``mover`` may have taken to b.py. There are some only after step 2 or 3."""
    before_write, lines = draft.reading.old, draft.owned.lines
    if before_write is None or lines is None:
        return []
    if deleted := _DeletedFile.of(before_write.ownership):
        return deleted.earlier_removals if may_include(deleted.deleted_by, mover) else []
    return _shared_removals(before_write.ownership, lines, mover)


def _shared_removals(record: Ownership, lines: Sequence[Line], mover: Writer) -> list[Undone]:
    """Return the removals that ``mover`` shares with another writer, as after step 3."""
    # Most files have no shared removal. Their short record shows that, and saves a search of all lines.
    if not any(len(run.removed_by) > 1 for run in record.runs or ()):
        return []
    shared = [removal for removal in line_owners.removed_hunks(lines) if len(removal.owners) > 1]
    return [removal for removal in shared if may_include(removal.owners, mover)]


def _writes_content_of(draft: Draft, renamed: FileState, store: Store) -> bool:
    """Return true if the new a.py is so much like b.py that Git would call it a rename. Then b.py was moved back."""
    renamed_lines = recorded_content(renamed, store.blobs).texts or ()
    return bool(same_file.likeness(renamed_lines, draft.new.texts or (), may_grow=False))


# ---- correcting the draft ----


def _share_removals(draft: Draft, mover: Writer) -> None:
    def with_mover(removers: Writers) -> Writers:
        return removers if may_include(removers, mover) else removers | {mover}

    _change_returned_removals(draft, with_mover)


def _unshare_removals(draft: Draft, mover: Writer) -> None:
    def without_mover(removers: Writers) -> Writers:
        others = frozenset(remover for remover in removers if not remover.overlaps(mover))
        # A removal by the mover alone stays his.
        return others or removers

    _change_returned_removals(draft, without_mover)
    _change_recorded_removals(draft, without_mover)


def _change_returned_removals(draft: Draft, change: Callable[[Writers], Writers]) -> None:
    """Change the removers in a file that was missing until now. Its earlier removals return with this write."""
    for index, hunk in enumerate(draft.returned):
        if hunk.removed and not hunk.added:
            draft.returned[index] = replace(hunk, owners=change(hunk.owners))


def _change_recorded_removals(draft: Draft, change: Callable[[Writers], Writers]) -> None:
    """Change the removers in a file that existed before this write. Its removals are marks on its lines."""
    lines = [line._replace(removed_by=change(line.removed_by)) for line in draft.owned.lines or ()]
    draft.owned = draft.owned._replace(lines=lines)

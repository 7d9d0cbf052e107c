"""Record who has removed the lines of HEAD from a file whose name is used again after a rename.

    1. Ana removes `import re` from a.py.
    2. Ben runs `mv a.py b.py`. Her removal moves to b.py.
    3. Ben writes a new a.py. Compared with HEAD, this file lacks `import re` too.

After step 3, Ana and Ben share the removal in a.py. Otherwise a patch of Ben's changes alone would keep the line in
a.py and also add it to b.py, as if he had copied it. If Ben moves b.py back to a.py, the removal is Ana's alone again.

Ben is the "mover", and b.py is the "renamed file". A `Draft` is a write of a.py that is about to be stored. It has the
removals in two places: ``returned`` has those that come back with a deleted file, and ``owned.lines`` has all others.
"""

from collections.abc import Iterable, Sequence
from functools import cache

from msgspec.structs import replace

from synapse_git.history.lines import line_owners, same_file
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Line, Undone
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.storage.file_owners import Run
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store


def follow(store: Store, worktree: int, drafts: Sequence[Draft]) -> None:
    """Correct the removers in each draft whose writer has earlier renamed the file at that path."""
    recorded_files = cache(lambda: store.files(worktree, FileSet.NOT_IGNORED))
    for draft in drafts:
        mover = draft.cause.writer
        removals = _removals_to_trace(draft)
        if not removals:
            continue
        other_files = (state for path, state in recorded_files().items() if path != draft.path)
        renamed = _find_renamed_file(other_files, removals, mover)
        if renamed is None:
            continue
        renamed_texts = recorded_content(renamed, store.blobs).texts or ()
        is_moved_back = same_file.likeness(renamed_texts, draft.new.texts or (), may_grow=False) > 0
        # A missing file has the mode 0.
        is_created_again = not draft.old.mode
        if is_moved_back:
            _unshare_removals(draft, mover)
        elif is_created_again:
            _share_removals(draft, mover)


# ---- find the renamed file ----


def _removals_to_trace(draft: Draft) -> list[Undone]:
    """Return the removals of HEAD's lines that a rename by the draft's writer may have taken to another file."""
    last_recorded = draft.reading.old
    if last_recorded is None or draft.owned.lines is None:
        return []
    mover = draft.cause.writer
    # Only the record of a deleted file has ``removals``.
    if last_recorded.ownership.removals:
        return _removals_before_deletion(last_recorded.ownership.removals, mover)
    # This saves a search of all lines in the usual file, which has no shared removal.
    runs = last_recorded.ownership.runs or ()
    if not any(_is_shared(run.removed_by) for run in runs):
        return []
    return _shared_removals(draft.owned.lines, mover)


def _removals_before_deletion(removals: Sequence[Undone], mover: Writer) -> list[Undone]:
    """Return the removals that a deleted file had, if ``mover`` deleted it. That is its state after step 2."""
    deletion, *before_deletion = removals
    return before_deletion if _includes(deletion.owners, mover) else []


def _shared_removals(lines: Sequence[Line], mover: Writer) -> list[Undone]:
    """Return the removals that ``mover`` shares with another writer. A file has those after step 3."""
    removals = line_owners.removed_hunks(lines)
    return [removal for removal in removals if _is_shared(removal.owners) and _includes(removal.owners, mover)]


def _find_renamed_file(files: Iterable[FileState], removals: Sequence[Undone], mover: Writer) -> FileState | None:
    """Return the file to which ``mover`` has taken one of ``removals``, or None."""
    for file in files:
        runs = file.ownership.runs or ()
        if any(_is_moved_removal(run, removals, mover) for run in runs):
            return file
    return None


def _is_moved_removal(run: Run, removals: Sequence[Undone], mover: Writer) -> bool:
    """Return true if a ``run`` of lines in another file is one of ``removals``.

    In b.py, `import re` is on record as added by Ben and removed by Ana.
    """
    if not run.removed_by or not any(mover.overlaps(adder) for adder in run.added_by):
        return False
    fingerprints = {fingerprint(text) for text in run.texts if is_significant(text)}
    by_same_remover = (removal for removal in removals if overlap(removal.owners, run.removed_by))
    return any(fingerprints.intersection(removal.removed) for removal in by_same_remover)


def _is_shared(removers: Writers) -> bool:
    return len(removers) > 1


def _includes(writers: Writers, mover: Writer) -> bool:
    return any(writer.overlaps(mover) for writer in writers)


# ---- correct the draft ----


def _share_removals(draft: Draft, mover: Writer) -> None:
    """Add ``mover`` to the earlier removals. The file was deleted until now, so they are all in ``returned``."""
    for index, hunk in enumerate(draft.returned):
        only_removes = hunk.removed and not hunk.added
        if only_removes and not _includes(hunk.owners, mover):
            draft.returned[index] = replace(hunk, owners=hunk.owners | {mover})


def _unshare_removals(draft: Draft, mover: Writer) -> None:
    """Take ``mover`` out of each shared removal.

    They are in ``returned`` if the name was free before the move back, and in the lines if another file had it.
    """
    returned = []
    for hunk in draft.returned:
        if hunk.added:
            returned.append(hunk)
        else:
            returned.append(replace(hunk, owners=_without_mover(hunk.owners, mover)))
    draft.returned = returned

    lines = draft.owned.lines or ()
    corrected = [line._replace(removed_by=_without_mover(line.removed_by, mover)) for line in lines]
    draft.owned = draft.owned._replace(lines=corrected)


def _without_mover(removers: Writers, mover: Writer) -> Writers:
    others = frozenset(remover for remover in removers if not remover.overlaps(mover))
    # A removal by the mover alone stays his.
    return others or removers

"""Record who has removed the lines of HEAD from a file whose name is used again after a rename.

Say Ana removes `import re` from a.py. Ben runs `mv a.py b.py`, and later writes another a.py. Her removal has moved to
b.py, but the new a.py lacks HEAD's `import re` too. If only Ana had removed it there, Ben's changes alone would have
the line in both files. So both count as its removers, as after the move of a block (see `moved_owners`). If Ben moves
b.py back, the removal is Ana's alone again.

A `Draft` is one changed file that is about to be stored. If the file was deleted until now, its ``returned`` has the
removals from before the deletion.
"""

from collections.abc import Iterable, Sequence
from functools import cache

from msgspec.structs import replace

from synapse_git.history.lines import line_owners, same_file
from synapse_git.history.lines.line_matching import fingerprint, is_significant
from synapse_git.history.lines.line_order import overlap
from synapse_git.history.lines.line_owners import Undone
from synapse_git.history.lines.writers import Writer, Writers
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store


def follow(store: Store, worktree: int, drafts: Sequence[Draft]) -> None:
    """Correct the removers in each draft whose writer has earlier renamed the file at that path."""
    recorded = cache(lambda: store.files(worktree, FileSet.NOT_IGNORED))
    for draft in drafts:
        if not (removals := _others_removals(draft)):
            continue
        others = (state for path, state in recorded().items() if path != draft.path)
        renamed = _with_removals(others, removals, draft.cause.writer)
        if renamed is None:
            continue
        renamed_texts = recorded_content(renamed, store.blobs).texts or ()
        if same_file.likeness(renamed_texts, draft.new.texts or (), may_grow=False):
            _unshare_removals(draft)
        elif not draft.old.mode:
            _share_removals(draft)


def _others_removals(draft: Draft) -> list[Undone]:
    """Return other writers' removals of HEAD's lines that may have left the file in a rename by the draft's writer."""
    state, writer = draft.reading.old, frozenset({draft.cause.writer})
    if state is None or draft.owned.lines is None:
        return []
    if state.ownership.removals:
        # The file was deleted until now. The first hunk is the deletion itself.
        deletion, *earlier = state.ownership.removals
        return earlier if overlap(deletion.owners, writer) else []
    if not any(len(run.removed_by) > 1 for run in state.ownership.runs or ()):
        return []
    removed = line_owners.removed_hunks(draft.owned.lines)
    return [hunk for hunk in removed if len(hunk.owners) > 1 and overlap(hunk.owners, writer)]


def _with_removals(states: Iterable[FileState], removals: Sequence[Undone], mover: Writer) -> FileState | None:
    """Return the file to which ``mover`` has taken ``removals``, or None.

    Under its new name, a removed line of HEAD is on record as added by the mover and removed by the other writer.
    """
    for state in states:
        for run in state.ownership.runs or ():
            if not (run.removed_by and any(map(mover.overlaps, run.added_by))):
                continue
            texts = {fingerprint(text) for text in run.texts if is_significant(text)}
            if any(overlap(hunk.owners, run.removed_by) and not texts.isdisjoint(hunk.removed) for hunk in removals):
                return state
    return None


def _share_removals(draft: Draft) -> None:
    """Add the draft's writer to the removers of the lines that were removed before the rename."""
    mover = frozenset({draft.cause.writer})
    for index, hunk in enumerate(draft.returned):
        if hunk.removed and not hunk.added and not overlap(hunk.owners, mover):
            draft.returned[index] = replace(hunk, owners=hunk.owners | mover)


def _unshare_removals(draft: Draft) -> None:
    """Take the draft's writer out of each removal that it shares with another writer."""

    def without_mover(removers: Writers) -> Writers:
        return frozenset(remover for remover in removers if not remover.overlaps(draft.cause.writer)) or removers

    draft.returned = [
        hunk if hunk.added else replace(hunk, owners=without_mover(hunk.owners)) for hunk in draft.returned
    ]
    lines = [line._replace(removed_by=without_mover(line.removed_by)) for line in draft.owned.lines or ()]
    draft.owned = draft.owned._replace(lines=lines)

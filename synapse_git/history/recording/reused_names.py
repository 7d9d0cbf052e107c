"""Record who has removed the lines of HEAD from a file whose name is used again after a rename. Start at `follow`.

    1. Ana removes `import re` from a.py.
    2. Ben, the "mover", runs `mv a.py b.py`. Her removal moves to b.py.
    3. Ben writes a new a.py. Compared with HEAD, this file lacks `import re` too.

After step 3, Ana and Ben share the removal in a.py. Otherwise a patch of Ben's changes alone would keep the line in
a.py and also add it to b.py, as if he had copied it. If Ben moves b.py back to a.py, the removal is Ana's alone again.

A `Draft` is a write of a.py that is about to be stored.
"""

from collections.abc import Sequence
from enum import Enum, auto
from functools import cache

from synapse_git.history.lines import same_file
from synapse_git.history.recording import moved_removals, shared_removals
from synapse_git.history.recording.drafts import Draft, recorded_content
from synapse_git.history.storage.file_owners import Content
from synapse_git.history.storage.store import FileSet, Store


class _Write(Enum):
    """What the mover's write of a.py does."""

    CREATES_NEW_FILE = auto()
    EDITS_NEW_FILE = auto()
    MOVES_FILE_BACK = auto()


def follow(store: Store, worktree: int, drafts: Sequence[Draft]) -> None:
    """Correct the removers in each draft whose writer has earlier renamed the file at that path."""
    recorded_files = cache(lambda: store.files(worktree, FileSet.NOT_IGNORED))
    for draft in drafts:
        mover, last_recorded, lines = draft.cause.writer, draft.reading.old, draft.owned.lines
        # A file without a record has no removals, and a binary file has no lines.
        if last_recorded is None or lines is None:
            continue
        removals = moved_removals.candidates(last_recorded.ownership, lines, mover)
        if not removals:
            continue
        other_files = (state for path, state in recorded_files().items() if path != draft.path)
        renamed = moved_removals.find_file(other_files, removals, mover)
        if renamed is None:
            continue
        match _classify(before=draft.old, after=draft.new, renamed=recorded_content(renamed, store.blobs)):
            case _Write.CREATES_NEW_FILE:
                shared_removals.join(draft, mover)
            case _Write.MOVES_FILE_BACK:
                shared_removals.leave(draft, mover)
            case _Write.EDITS_NEW_FILE:
                pass


def _classify(before: Content, after: Content, renamed: Content) -> _Write:
    """Classify a write of a.py. ``renamed`` is the content of b.py."""
    git_would_see_a_rename = bool(same_file.likeness(renamed.texts or (), after.texts or (), may_grow=False))
    if git_would_see_a_rename:
        return _Write.MOVES_FILE_BACK
    existed_before = bool(before.mode)
    return _Write.EDITS_NEW_FILE if existed_before else _Write.CREATES_NEW_FILE

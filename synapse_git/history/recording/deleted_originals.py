"""Find the lines of a new file that are really committed lines of a renamed file.

The edit history records a rename as one deleted file and one new file. So after Ana renames a.py to b.py, every line of
b.py is on record as added by her. But others may change those lines just as they could under the old name, and none of
her work is lost if they do.
"""

from __future__ import annotations

import os
import stat

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_matching
from synapse_git.history.storage.records import FileState
from synapse_git.history.storage.store import FileSet, Store
from synapse_git.repo.git_objects import GitObjects

_MAX_CANDIDATES = 20


class Renames:
    """Looks up the originals of renamed files in one worktree. Methods may raise `CheckoutError`."""

    def __init__(self, store: Store, worktree: int, objects: GitObjects) -> None:
        self._store = store
        self._worktree = worktree
        self._objects = objects

    def committed_lines(self, path: str, state: FileState) -> set[bytes]:
        """If ``path`` is a new file, return the lines that HEAD has in the worktree's deleted files.

        Several deleted files are read, since a file may also have been split or joined.
        """
        # ``base`` is the mode and blob id of HEAD's version, separated by a space. It is '' for a new file.
        if state.base or state.ignored:
            return set()
        states = self._store.files(self._worktree, FileSet.WITHOUT_BLOB_NOT_IGNORED)
        # A recorded mode of 0 means that the file is missing.
        deleted = [old for old, recorded in states.items() if recorded.base and not recorded.copy.mode]
        # Put the files of the same name first.
        deleted.sort(key=lambda old: os.path.basename(old) != os.path.basename(path))
        bases = (states[old].base.partition(" ") for old in deleted[:_MAX_CANDIDATES])
        blobs = [blob for mode, _, blob in bases if stat.S_ISREG(int(mode, 8))]
        contents = self._objects.read_all(blobs, HISTORY_MAX_FILE_BYTES).values()
        return {line for content in contents for line in line_matching.split(content or b"")}

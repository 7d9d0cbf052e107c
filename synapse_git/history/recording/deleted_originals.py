"""Find the lines of a new file that are really committed lines of a renamed file.

The edit history records a rename as one deleted file and one new file. So after Ana renames a.py to b.py, every line of
b.py is on record as added by her. But others may change those lines just as they could under the old name, and none of
her work is lost if they do.
"""

import os
import stat
from collections.abc import Iterator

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
        """If ``path`` is a new file, return the lines that HEAD has in the worktree's deleted or replaced files.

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
        in_deleted = {*line_matching.split(content or b"") for content in contents}
        return in_deleted.union(self._replaced_lines(path, state))

    def _replaced_lines(self, path: str, state: FileState) -> Iterator[bytes]:
        """Yield the lines that HEAD has under the file's old name, if another file has taken that name.

        After ``mv a b; mv c a``, the file ``a`` is not deleted. But it changed when ``b`` appeared, and it lacks most
        of HEAD's lines.
        """
        for other in self._changed_at_creation(path, state):
            recorded = self._store.file(self._worktree, other)
            runs = recorded.ownership.runs if recorded else None
            of_head = [run for run in runs or () if not run.added_by]
            removed = [*run.texts for run in of_head if run.removed_by]
            if 2 * len(removed) > sum(run.count for run in of_head):
                yield from removed

    def _changed_at_creation(self, path: str, state: FileState) -> set[str]:
        """Return the files whose changes were recorded just before or after the creation of ``path``."""
        latest = self._store.latest_entries_of(self._worktree, path, 1)
        if not latest:
            return set()
        created = self._store.first_entry_since(latest[0], state.since).id
        nearby = map(self._store.entry, range(created - _MAX_CANDIDATES, created + _MAX_CANDIDATES))
        return {stored.path for stored in nearby if stored and stored.worktree == self._worktree}

"""Copy the content of changed files into the edit history, and build the record of each file's new state."""

import stat
import time

from msgspec.structs import replace

from synapse_git.base import sqlite_files
from synapse_git.base.files import open_file
from synapse_git.history.recording.checkout.reading import SAMPLE_EVERY_S, Reading
from synapse_git.history.recording.checkout.working_tree import WorkingTree
from synapse_git.history.recording.drafts import Draft
from synapse_git.history.storage import file_owners, selection
from synapse_git.history.storage.file_owners import Ownership
from synapse_git.history.storage.records import Copy, FileState
from synapse_git.history.storage.store import Store


class Copier:
    """Copies the changed files of one checkout.

    ``problem`` says why the last copies could not be written. It is '' if they were written.
    """

    def __init__(self, store: Store, tree: WorkingTree) -> None:
        self.problem = ""
        self._store = store
        self._tree = tree

    def states(self, drafts: list[Draft]) -> list[FileState | None]:
        """Copy each changed file and return its new state, or None for a file that equals HEAD's version."""
        if any(draft.reading.raw for draft in drafts):
            self.problem = ""
        return [None if draft.reading.clean else self._state(draft) for draft in drafts]

    def _state(self, draft: Draft) -> FileState:
        reading, writers = draft.reading, frozenset({draft.cause.writer})
        blob, stored = self._write_blobs(reading, changed=draft.changed)
        # Give the lines of this write to its writer, and the lines that it brings back to their earlier owners.
        ownership = Ownership.of(file_owners.assign_fresh(draft.owned, writers, draft.returned))
        # The file differs from HEAD, so it needs an owner even if no line has one.
        if not ownership.owners:
            ownership = replace(ownership, whole=writers)
        since = reading.old.since if reading.old else reading.changed_at
        # A file that exists but got no copy is either still "due" for one, or was "refused" one.
        lacks_copy = reading.mode and not blob
        pending = (reading.pending or "refused") if lacks_copy else ""
        copy = _copy(reading, blob)
        if reading.ignored and selection.is_program(self._tree.full(reading.path), reading.mode):
            copy = replace(copy, program=True)
        if self._is_database(reading):
            copy = replace(copy, database=True)
        streak = _streak(reading, copy)
        return FileState(
            copy, reading.stamp, ownership, since, reading.base_key, stored, reading.ignored, pending, streak
        )

    def _is_database(self, reading: Reading) -> bool:
        """Return true if the file is an ignored SQLite database, or the log of any SQLite database."""
        if not stat.S_ISREG(reading.mode):
            return False
        if reading.path.endswith(sqlite_files.LOGS):
            return sqlite_files.is_database(self._tree.full(sqlite_files.main_path(reading.path)))
        if reading.raw is not None:
            return reading.ignored and reading.raw.startswith(sqlite_files.HEADER)
        return reading.ignored and sqlite_files.is_database(self._tree.full(reading.path))

    def _write_blobs(self, reading: Reading, *, changed: bool) -> tuple[str, str]:
        """Store the file's content, and return two blob ids. An id is '' if no such copy is made.

        The first blob is the file as it is on disk. The second is the content as Git would store it, if that differs.
        """
        blobs = self._store.blobs
        # The settings forbid a copy, or the file is missing.
        if reading.excluded or not reading.mode:
            return "", ""
        # The file was not read and has not changed, and its last record (``old``) has a copy. Reuse that.
        if reading.raw is None and not changed and reading.old and not reading.old.pending:
            return reading.old.copy.blob, reading.old.stored
        try:
            if reading.raw is not None:
                converted = reading.stored is not None and reading.stored != reading.raw
                return blobs.put(reading.raw), blobs.put(reading.stored or b"") if converted else ""
            if not reading.pending:
                with open_file(self._tree.full(reading.path)) as file:
                    return blobs.put_stream(file, reading.size), ""
        except OSError as error:
            self.problem = f"no copies can be written to {self._store.folder}: {error.strerror}"
            reading.pending = "due"
        return "", ""


def _copy(reading: Reading, blob: str) -> Copy:
    """Return the record of the file's copy. If no new copy was made, keep the earlier one, marked as outdated."""
    earlier = reading.old.copy if reading.old else Copy()
    copy = Copy(reading.mode, reading.size, blob, time.time(), private=reading.private, fingerprint=reading.fingerprint)
    if earlier.blob and reading.mode and not blob and not reading.excluded:
        return replace(copy, blob=earlier.blob, at=earlier.at, outdated=True)
    return replace(copy, at=earlier.at) if blob and blob == earlier.blob else copy


def _streak(reading: Reading, copy: Copy) -> int:
    """Return how many copies of the file have been made in quick succession."""
    old = reading.old
    if old is None:
        return 0
    if copy.blob == old.copy.blob:
        return old.streak
    has_rested = not old.pending and old.copy.at < copy.at - SAMPLE_EVERY_S
    return 0 if has_rested else old.streak + 1

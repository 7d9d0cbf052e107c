"""Copy a changed file into the history, and make the record of its new state."""

from __future__ import annotations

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
    """``problem``: why the last copies could not be written, '' if they could."""

    def __init__(self, store: Store, tree: WorkingTree) -> None:
        self.problem = ""
        self._store = store
        self._tree = tree

    def states(self, drafts: list[Draft]) -> list[FileState | None]:
        """None for a file that is as HEAD has it."""
        if any(draft.reading.raw for draft in drafts):
            self.problem = ""
        return [None if draft.reading.clean else self._state(draft) for draft in drafts]

    def _state(self, draft: Draft) -> FileState:
        one, writers = draft.reading, frozenset({draft.cause.writer})
        blob, stored = self._write_blobs(one, changed=draft.changed)
        ownership = Ownership.of(file_owners.assign_fresh(draft.owned, writers, draft.returned))
        if not ownership.owners:
            ownership = replace(ownership, whole=writers)
        since = one.old.since if one.old else one.changed_at
        pending = "" if blob or not one.mode else one.pending or "refused"
        copy = _copy(one, blob)
        if one.ignored and selection.is_program(self._tree.full(one.path), one.mode):
            copy = replace(copy, program=True)
        if self._is_database(one):
            copy = replace(copy, database=True)
        streak = _streak(one, copy)
        return FileState(copy, one.stamp, ownership, since, one.base_key, stored, one.ignored, pending, streak)

    def _is_database(self, reading: Reading) -> bool:
        """See `Copy.database`."""
        if not stat.S_ISREG(reading.mode):
            return False
        if reading.path.endswith(sqlite_files.LOGS):
            return sqlite_files.is_database(self._tree.full(sqlite_files.main_path(reading.path)))
        if reading.raw is not None:
            return reading.ignored and reading.raw.startswith(sqlite_files.HEADER)
        return reading.ignored and sqlite_files.is_database(self._tree.full(reading.path))

    def _write_blobs(self, one: Reading, *, changed: bool) -> tuple[str, str]:
        """The blobs of the file and, if it differs, of what Git would store; '' where no copy is made."""
        blobs = self._store.blobs
        if one.excluded or not one.mode:
            return "", ""
        if one.raw is None and not changed and one.old and not one.old.pending:
            return one.old.copy.blob, one.old.stored
        try:
            if one.raw is not None:
                converted = one.stored is not None and one.stored != one.raw
                return blobs.put(one.raw), blobs.put(one.stored or b"") if converted else ""
            if not one.pending:
                with open_file(self._tree.full(one.path)) as file:
                    return blobs.put_stream(file, one.size), ""
        except OSError as error:
            self.problem = f"no copies can be written to {self._store.folder}: {error.strerror}"
            one.pending = "due"
        return "", ""


def _copy(one: Reading, blob: str) -> Copy:
    """Without a new copy, the earlier one is kept and marked as outdated."""
    earlier = one.old.copy if one.old else Copy()
    copy = Copy(one.mode, one.size, blob, time.time(), private=one.private, fingerprint=one.fingerprint)
    if earlier.blob and one.mode and not blob and not one.excluded:
        return replace(copy, blob=earlier.blob, at=earlier.at, outdated=True)
    return replace(copy, at=earlier.at) if blob and blob == earlier.blob else copy


def _streak(one: Reading, copy: Copy) -> int:
    old = one.old
    if old is None:
        return 0
    if copy.blob == old.copy.blob:
        return old.streak
    has_rested = not old.pending and old.copy.at < copy.at - SAMPLE_EVERY_S
    return 0 if has_rested else old.streak + 1

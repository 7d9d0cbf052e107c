"""Decide whether a name that changes in one line is being renamed.

A line keeps its owner if another agent only renames something in it. A "swap" is the replacement of one name by
another. It counts as a rename if its writer makes the same swap in other places too: in the same change, in other
files, or in recent writes.
"""

import time
from collections.abc import Callable, Iterable, Mapping
from functools import cache

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.lines import line_touch_ups
from synapse_git.history.lines.line_touch_ups import JudgeSwap, Swap
from synapse_git.history.lines.writers import Writer
from synapse_git.history.storage.records import Entry
from synapse_git.history.storage.store import Store, Stored
from synapse_git.repo.git_objects import GitObjects

# The search for earlier steps of a rename covers this many entries of the history, up to this age.
_MAX_ENTRIES = 100
_MAX_AGE_S = 3600.0

Versions = Mapping[str, tuple[bytes, bytes]]
"""The old and the new content of each file, by path."""


class RenamedNames:
    """Looks up renames for one run of the recorder, or one check of a tool call. Files are read only on demand.

    ``in_progress`` returns the changes that are not recorded yet.
    """

    def __init__(self, store: Store, worktree: int, objects: GitObjects, in_progress: Callable[[], Versions]) -> None:
        self._store = store
        self._worktree = worktree
        self._objects = objects
        self._in_progress = cache(in_progress)

    def by(self, writer: Writer, path: str) -> JudgeSwap:
        """Return a function that tells whether a swap in ``writer``'s current change of ``path`` is a rename."""

        @cache
        def own_changes() -> list[tuple[bytes, bytes]]:
            changes = [versions for other, versions in self._in_progress().items() if other != path]
            return changes + self._recorded(lambda stored: stored.entry.writer.overlaps(writer))

        @cache
        def others_changes() -> list[tuple[bytes, bytes]]:
            return self._recorded(lambda stored: stored.path == path and not stored.entry.writer.overlaps(writer))

        @cache
        def is_rename(swap: Swap, is_repeated: bool) -> bool:
            # A swap that reverses another writer's swap in this file is no rename. It may well come from an outdated
            # copy of the file.
            if _is_in(Swap(swap.new, swap.old), others_changes()):
                return False
            return is_repeated or _is_in(swap, own_changes())

        return is_rename

    def _recorded(self, wanted: Callable[[Stored], bool]) -> list[tuple[bytes, bytes]]:
        """Return the old and the new content of each recent change for which ``wanted`` is true."""
        changes = []
        since = time.time() - _MAX_AGE_S
        for stored in self._store.recent_entries(self._worktree, after=since, among_last=_MAX_ENTRIES):
            # ``undone`` is set in an entry that an undo made.
            if wanted(stored) and not (stored.entry.ignored or stored.entry.undone):
                changes.append((self._before(stored.entry), self._store.content_of(stored.entry.after)))
        return changes

    def _before(self, entry: Entry) -> bytes:
        if entry.before:
            return self._store.content_of(entry.before)
        # The file equalled HEAD's version before. ``at_head`` has that version's mode and blob id, separated by a
        # space.
        blob = (entry.at_head or "").partition(" ")[2]
        if not blob:
            return b""
        return self._objects.read(blob, HISTORY_MAX_FILE_BYTES) or b""


def _is_in(swap: Swap, changes: Iterable[tuple[bytes, bytes]]) -> bool:
    return any(line_touch_ups.is_made_in(swap, before, after) for before, after in changes)

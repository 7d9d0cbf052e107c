"""Find the Git-ignored SQLite databases that an agent has changed in a turn, and their copies from before it.

A "turn" is an agent's work on one prompt. `undo` uses this module to tell the user how to restore a database with
``recover --at``. A "log" is the ``-wal`` or ``-journal`` file beside a database. A `Copy` is the edit history's record
of a file at one time, and is ``outdated`` if its saved content is from an earlier version.

No database is opened. Functions may raise `HistoryError`.
"""

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import sqlite_files
from synapse_git.history.storage import selection
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import Store, Stored

# The margin for times that are passed to `recover --at`, which has millisecond precision and rounds up.
_ROUNDING_S = 0.002


class WayBack(NamedTuple):
    """The point in time to which a database can be restored.

    Attributes:
        at: the Unix time to pass to ``recover --at``, or 0 if there is no copy.
        is_outdated: the copy may lack data that was written before the changes.
    """

    at: float
    is_outdated: bool = False


def changes_by_path(store: Store, entries: Sequence[Stored]) -> dict[str, list[Stored]]:
    """Return, by the path of each database, the changes to that database and its logs.

    ``entries`` must be from one worktree, oldest first. A database that these entries have created is left out, since
    it held nobody's data.
    """
    # `is_sidecar` relies on the database's current state, which a deleted database lacks. But the time to restore must
    # also precede the loss of its log. So collect these databases from the entries.
    known_databases = {stored.path for stored in entries if _was_ignored_database(stored)}
    changes: dict[str, list[Stored]] = {}
    created: dict[str, bool] = {}
    for stored in entries:
        entry = stored.entry
        before = entry.before or Copy()
        # Skip an entry that only adds a delayed copy of an earlier change (`late`), an undo, a recovery, and any file
        # that is neither an ignored SQLite database nor the log of a database.
        if entry.late or entry.undone or entry.restored or not (before.database or entry.after.database):
            continue
        path = sqlite_files.main_path(stored.path) or stored.path
        if path == stored.path:
            created.setdefault(path, not before.size)
            is_change = entry.ignored
        else:
            # A program that only reads the database still creates an empty log. That is not a change.
            has_content = bool(before.size or entry.after.size)
            is_change = has_content and (
                path in known_databases or is_sidecar(store, stored.worktree, stored.path, entry.at)
            )
        if is_change and not selection.is_generated(path):
            changes.setdefault(path, []).append(stored)
    return {path: changes[path] for path in sorted(changes) if not created.get(path)}


def is_sidecar(store: Store, worktree: int, path: str, at: float) -> bool:
    """Return true if ``path`` is an auxiliary file, such as ``app.db-wal``, of an ignored database.

    An ignore pattern such as ``*.db`` does not match those files. A database that was deleted after the Unix time
    ``at`` still counts.
    """
    main = sqlite_files.main_path(path)
    if not main:
        return False
    if state := store.file(worktree, main):
        return state.ignored and state.copy.database
    latest = store.latest_entries_of(worktree, main, 1)
    return bool(latest) and latest[0].entry.at > at and _was_ignored_database(latest[0])


def way_back(store: Store, path: str, changes: Sequence[Stored], start: float) -> WayBack | None:
    """Return how to restore the database to its state before ``changes``, or None if it is in that state now.

    ``start`` is the Unix time at which the turn of these changes began.
    """
    worktree = changes[0].worktree
    at = min(map(_read_at, changes)) - _ROUNDING_S
    is_thinned = _follows_gap(store, changes[0], start)
    if is_thinned:
        at = start
    paths = [path, *(path + suffix for suffix in sqlite_files.LOGS)]
    copies = [_copy_at(store, worktree, name, at) for name in paths]
    main = copies[0]
    if not main.blob or not store.blobs.is_intact(main.blob):
        return WayBack(0.0)
    if all(_is_current(store, worktree, name, copy) for name, copy in zip(paths, copies, strict=True)):
        return None
    # Restore to the time of the outdated copy itself, because a log from a later time would not fit that copy.
    if main.outdated:
        return WayBack(main.at + _ROUNDING_S, is_outdated=True)
    saved_at = max(main.at, *(_recorded_at(store, worktree, name, at) for name in paths))
    return WayBack(min(saved_at + _ROUNDING_S, at), is_thinned or not all(map(_is_exact, copies)))


def _was_ignored_database(change: Stored) -> bool:
    entry = change.entry
    return entry.ignored and entry.before is not None and entry.before.database


def _recorded_at(store: Store, worktree: int, path: str, until: float) -> float:
    """Return the time of the file's last version up to ``until``, or 0 if there is none. A deletion counts."""
    for stored in store.entries_of(worktree, path):
        for copy in (stored.entry.after, stored.entry.before):
            if copy and copy.at <= until:
                return copy.at
    return 0.0


def _read_at(change: Stored) -> float:
    """Return when the recorder saw the change. A new copy has an earlier timestamp than its history entry."""
    entry = change.entry
    is_same_copy = entry.before is not None and entry.before.at == entry.after.at
    return entry.at if is_same_copy else entry.after.at


def _follows_gap(store: Store, change: Stored, start: float) -> bool:
    """Return true if the file's previous change, which may also be from this turn, is missing from the history.

    The history drops some old entries to save space, which is called thinning.
    """
    before = change.entry.before
    if before is None or not before.blob or before.at < start:
        return False
    previous = store.entry_before(change)
    return previous is None or previous.entry.after.blob != before.blob


def _copy_at(store: Store, worktree: int, path: str, at: float) -> Copy:
    """Return the record of the file as it was at the Unix time ``at``.

    Whether a copy had become outdated shows only in the record that follows it.
    """
    state = store.file(worktree, path)
    following = state.copy if state else Copy()
    for stored in store.entries_of(worktree, path):
        entry = stored.entry
        if entry.at > at:
            # The entries are newest first. A `late` entry changed nothing, so its `after` was already the file's
            # version.
            following = entry.after if entry.late else entry.before or Copy()
        elif following.blob != entry.after.blob and following.at > at:
            # Making the next copy was postponed, so the change that it shows may have happened before `at`.
            return replace(entry.after, outdated=True)
        else:
            return following
    return following if following.at <= at else Copy()


def _is_current(store: Store, worktree: int, path: str, copy: Copy) -> bool:
    """Return true if the file currently has the content of ``copy``. An empty file equals a missing file."""
    state = store.file(worktree, path)
    current = state.copy if state else Copy()
    if not (copy.size or current.size):
        return True
    return _is_exact(current) and current.blob == copy.blob


def _is_exact(copy: Copy) -> bool:
    """Return true if the content of ``copy`` is known: it is empty, or it was saved and is not outdated."""
    return not copy.size or (bool(copy.blob) and not copy.outdated)

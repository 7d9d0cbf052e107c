"""The ignored SQLite databases that a turn has changed, and their copies from before it. No database is opened.

Functions may raise `HistoryError`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import sqlite_files
from synapse_git.history.storage import selection
from synapse_git.history.storage.records import Copy
from synapse_git.history.storage.store import Store, Stored

# `recover --at` takes milliseconds, and rounds up.
_ROUNDING_S = 0.002


class WayBack(NamedTuple):
    """``at``: the Unix time for ``recover --at``, 0 if there is no copy. ``is_outdated``: it may lack earlier data."""

    at: float
    is_outdated: bool = False


def changes_by_path(store: Store, entries: Sequence[Stored]) -> dict[str, list[Stored]]:
    """By the path of each database, the changes to it and its logs. ``entries``: of one worktree, oldest first.

    A database that these entries have created is left out, since it held nobody's data.
    """
    # The store has no present state of a deleted database, but the way back must precede the loss of its log too.
    former = {stored.path for stored in entries if _was_ignored_database(stored)}
    changes: dict[str, list[Stored]] = {}
    created: dict[str, bool] = {}
    for stored in entries:
        entry = stored.entry
        before = entry.before or Copy()
        if entry.late or entry.undone or entry.restored or not (before.database or entry.after.database):
            continue
        path = sqlite_files.main_path(stored.path) or stored.path
        if path == stored.path:
            created.setdefault(path, not before.size)
            is_change = entry.ignored
        else:  # a program that only reads makes an empty log
            has_content = bool(before.size or entry.after.size)
            is_change = has_content and (path in former or is_sidecar(store, stored.worktree, stored.path, entry.at))
        if is_change and not selection.is_generated(path):
            changes.setdefault(path, []).append(stored)
    return {path: changes[path] for path in sorted(changes) if not created.get(path)}


def is_sidecar(store: Store, worktree: int, path: str, at: float) -> bool:
    """Does the file belong to an ignored database? A pattern such as ``*.db`` does not cover its log.

    A database that was deleted after the Unix time ``at`` still counts.
    """
    main = sqlite_files.main_path(path)
    if not main:
        return False
    if state := store.file(worktree, main):
        return state.ignored and state.copy.database
    latest = store.latest_entries_of(worktree, main, 1)
    return bool(latest) and latest[0].entry.at > at and _was_ignored_database(latest[0])


def way_back(store: Store, path: str, changes: Sequence[Stored], start: float) -> WayBack | None:
    """How to get the database as it was before ``changes``; None if it is so now. ``start``: that of their turn."""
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
    if all(_is_present(store, worktree, name, copy) for name, copy in zip(paths, copies, strict=True)):
        return None
    if main.outdated:  # a later log would not fit this copy
        return WayBack(main.at + _ROUNDING_S, is_outdated=True)
    saved_at = max(main.at, *(_recorded_at(store, worktree, name, at) for name in paths))
    return WayBack(min(saved_at + _ROUNDING_S, at), is_thinned or not all(map(_is_exact, copies)))


def _was_ignored_database(change: Stored) -> bool:
    entry = change.entry
    return entry.ignored and entry.before is not None and entry.before.database


def _recorded_at(store: Store, worktree: int, path: str, until: float) -> float:
    """The time of the file's last version up to ``until``, which may be its deletion; 0 if there is none."""
    for stored in store.entries_of(worktree, path):
        for copy in (stored.entry.after, stored.entry.before):
            if copy and copy.at <= until:
                return copy.at
    return 0.0


def _read_at(change: Stored) -> float:
    """When the recorder saw the change. It dates a new copy before its entry."""
    entry = change.entry
    is_same_copy = entry.before is not None and entry.before.at == entry.after.at
    return entry.at if is_same_copy else entry.after.at


def _follows_gap(store: Store, change: Stored, start: float) -> bool:
    """Has thinning dropped the previous change of the file, which may have been the turn's too?"""
    before = change.entry.before
    if before is None or not before.blob or before.at < start:
        return False
    previous = store.entry_before(change)
    return previous is None or previous.entry.after.blob != before.blob


def _copy_at(store: Store, worktree: int, path: str, at: float) -> Copy:
    """The file at that Unix time. Only the record that follows a copy tells whether it had become outdated."""
    state = store.file(worktree, path)
    following = state.copy if state else Copy()
    for stored in store.entries_of(worktree, path):
        entry = stored.entry
        if entry.at > at:
            following = entry.after if entry.late else entry.before or Copy()
        elif following.blob != entry.after.blob and following.at > at:
            # The next copy was put off, so the change that it shows may be from before that time.
            return replace(entry.after, outdated=True)
        else:
            return following
    return following if following.at <= at else Copy()


def _is_present(store: Store, worktree: int, path: str, copy: Copy) -> bool:
    state = store.file(worktree, path)
    present = state.copy if state else Copy()
    if not (copy.size or present.size):
        return True
    return _is_exact(present) and present.blob == copy.blob


def _is_exact(copy: Copy) -> bool:
    return not copy.size or (bool(copy.blob) and not copy.outdated)

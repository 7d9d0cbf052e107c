"""Treat a SQLite database and its sidecar files as one thing.

SQLite applies whatever log it finds beside a database. The log of another version corrupts it, and without its own log
it lacks the last transactions.
"""

from __future__ import annotations

import errno
import fcntl
import math
import os
import sqlite3
import tempfile
import time
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from synapse_git.base import file_system, files, repo_paths, texts
from synapse_git.base.errors import CheckoutError
from synapse_git.base.sqlite_files import HEADER, LOGS, SIDECARS, is_database, main_path
from synapse_git.history.recovery.write_back import keep_present, write_back
from synapse_git.history.storage.records import Copy, Entry
from synapse_git.history.storage.replacing import Replacer
from synapse_git.history.storage.store import Store
from synapse_git.history.storage.versions import Version

# A sidecar that was deleted this shortly before its database was lost with it.
_SAME_LOSS_S = 2.0


class Database(NamedTuple):
    """The files of a database at one time. A sidecar that did not exist then has no mode."""

    main: Version
    sidecars: Sequence[Version]

    @property
    def logs(self) -> list[Version]:
        return [one for one in self.sidecars if one.path.endswith(LOGS)]

    def stands(self) -> bool:
        """Is this what the files have now?"""
        return all(one.stands_at(one.full) for one in (self.main, *self.logs))

    def has_later_log(self) -> bool:
        """Does a log stand there with transactions that this version lacks?"""
        return any(_has_content(one.full) and not one.stands_at(one.full) for one in self.logs)


def is_or_replaces_one(version: Version) -> bool:
    """Is ``version`` a database, or does one stand in its place?"""
    with suppress(CheckoutError):  # a version that cannot be loaded is not written either
        return is_database(version.full) or _content(version).startswith(HEADER)
    return False


def has_sidecars(store: Store, version: Version) -> bool:
    """Is it a database with sidecars, now or on record?"""
    for suffix in SIDECARS:
        if os.path.lexists(version.full + suffix) or store.has_entries(version.path + suffix):
            return is_or_replaces_one(version)
    return False


def standing_logs(full: str) -> list[str]:
    """The suffixes of the logs beside the file that are not empty."""
    return [suffix for suffix in LOGS if _has_content(full + suffix)]


def of(store: Store, version: Version, at: float = 0.0) -> Database | None:
    """``version`` with the sidecars that it had at the Unix time ``at``, or else when it was lost.

    None unless it is a database that has or had any. If the copy of a log is missing or does not fit, that log is left
    out and the main file is marked as outdated. Raises: CheckoutError.
    """
    if not has_sidecars(store, version):
        return None
    content = _content(version)
    worktree, end = _place_and_end(store, version)
    sidecars = []
    for suffix in SIDECARS:
        if not at and _has_outlived(version, suffix):
            continue
        entries = [one.entry for one in store.entries_of(worktree, version.path + suffix)]
        copy = _sidecar_copy(entries, version.copy, end, at) if content else Copy()
        sidecars.append(_sidecar(store, version, suffix, copy))
    database = Database(version, sidecars)
    outdated = version._replace(copy=replace(version.copy, outdated=True))
    if not _do_logs_fit(database, content):
        return Database(outdated, [one._replace(copy=Copy()) for one in sidecars])
    if any(one.copy.outdated for one in database.logs):
        return Database(outdated, sidecars)
    return database


def logged_at(store: Store, lost: Version, before: float) -> float:
    """When the last log of the database ``lost`` was copied, up to the Unix time ``before``. 0 if it had no log."""
    worktree, end = _place_and_end(store, lost)
    times = [0.0]
    for suffix in LOGS:
        entries = [one.entry for one in store.entries_of(worktree, lost.path + suffix)]
        copy = _sidecar_copy(entries, lost.copy, end, before)
        if copy.size:
            times.append(copy.at)
    return max(times)


def write(store: Store, database: Database, replacer: Replacer) -> float:
    """Replace all files of a database. Returns when a copy was made of those that stood there, else 0.

    No log ever stands beside the wrong main file, also if the process is killed. Raises: CheckoutError.
    """
    main = database.main
    _check_closed(main.full)
    kept = [keep_present(store, one) for one in (main, *database.sidecars)]
    kept_at = max(one.copy.at for one in kept) if kept[0].copy.mode else 0.0
    if kept_at:
        time.sleep(1 - time.time() % 1)  # `--at` names these copies by their second, so no step below may share it
    removed = []
    try:
        for one in kept[1:]:
            write_back(store, one.root, one._replace(copy=Copy(), replaces=one.copy.blob), replacer)
            removed.append(one)
        write_back(store, main.root, main, replacer)
    except CheckoutError:
        _write_sidecars(store, removed, replacer)
        raise
    _write_sidecars(store, database.sidecars, replacer)
    return kept_at


def check_lone_sidecar(version: Version) -> None:
    """Raises: CheckoutError, if ``version`` is the sidecar of a database that is open or was written since."""
    main = main_path(version.full)
    if not main or not is_database(main):
        return
    _check_closed(main)
    if files.written_at(main) > version.copy.at:
        moment = time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(version.copy.at))
        raise CheckoutError(
            f"it belongs to an earlier version of the database {repo_paths.show(main_path(version.path))}. "
            f"To bring both back: synapse-git recover {texts.shell_path(main)} --at {moment}"
        )


def _content(version: Version) -> bytes:
    """Empty for a deletion, and if no copy was kept."""
    if not version.copy.blob:
        return b""
    return version.load() or b""


def _write_sidecars(store: Store, sidecars: Sequence[Version], replacer: Replacer) -> None:
    for one in sidecars:
        if one.copy.blob:
            write_back(store, one.root, one, replacer)


def _place_and_end(store: Store, version: Version) -> tuple[int, float]:
    """The worktree in which the main file had this content, and the time of the copy that followed it."""
    entries = store.entries_in_any_worktree(version.path)[::-1]
    worktree = 0
    for one in entries:
        if any(copy and copy.at == version.copy.at for copy in (one.entry.before, one.entry.after)):
            worktree = one.worktree
    for one in entries:
        after = one.entry.after
        if one.worktree == worktree and after.at > version.copy.at and after.blob != version.copy.blob:
            return worktree, after.at
    return worktree, math.inf


def _sidecar_copy(entries: Sequence[Entry], main: Copy, end: float, at: float) -> Copy:
    """The copy of a sidecar that goes with ``main``, which stood until ``end``. ``entries``: newest first.

    A pass of the recorder dates all its copies before its entries. So a sidecar whose entry is older than ``main`` was
    read in an earlier pass, and a checkpoint has followed it.
    """
    following = None
    for entry in entries:
        has_no_copy = bool(entry.before and entry.after.mode) and (entry.after.outdated or not entry.after.blob)
        # Without a new copy, `after` has the time of the previous one.
        changed_at = entry.at if has_no_copy else entry.after.at
        is_later = entry.at >= end or 0 < at < changed_at
        is_lost_with_main = not at and not entry.after.mode and entry.at > end - _SAME_LOSS_S
        if is_later or is_lost_with_main:
            following = entry
            continue
        if has_no_copy and not entry.is_open:
            following = following or replace(entry, before=entry.after)
            continue
        last_seen = following.before if following and following.before else entry.after
        if main.outdated or (entry.at < main.at and (last_seen.outdated or _went_at_checkpoint(following, main))):
            return Copy()
        return entry.after if at else last_seen
    return Copy()


def _went_at_checkpoint(following: Entry | None, main: Copy) -> bool:
    """SQLite deletes the log when it has moved all of it into the main file."""
    return following is not None and not following.after.mode and following.at < main.at + _SAME_LOSS_S


def _sidecar(store: Store, main: Version, suffix: str, copy: Copy) -> Version:
    load = partial(store.blobs.get, copy.blob)
    return Version(main.root, main.path + suffix, copy, main.until, main.branch, main.reason, load)


def _has_outlived(lost: Version, suffix: str) -> bool:
    """Was only the main file deleted, and is this still its sidecar? Then that needs no copy."""
    if lost.left is None or lost.left.mode or lost.copy.outdated or os.path.lexists(lost.full):
        return False
    return 0 < files.written_at(lost.full + suffix) <= lost.until


def _do_logs_fit(database: Database, content: bytes) -> bool:
    """Have SQLite check the copies together. They were read one after the other, perhaps while a program wrote."""
    logs = [one for one in database.logs if one.copy.size]
    if not logs:
        return True
    try:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "db").write_bytes(content)
            for one in logs:
                log = _content(one)
                if not log:
                    return False
                Path(folder, "db" + one.path.removeprefix(database.main.path)).write_bytes(log)
            with closing(sqlite3.connect(Path(folder, "db"))) as connection:
                return bool(connection.execute("PRAGMA integrity_check(1)").fetchone() == ("ok",))
    except sqlite3.OperationalError:  # the check needs a collation or function that only the user's program has
        return True
    except sqlite3.DatabaseError:
        return False
    except OSError as error:
        raise CheckoutError(f"the copy of the database cannot be checked: {error}") from error


def _check_closed(full: str) -> None:
    """Raises: CheckoutError, if a program uses the database."""
    for name in (full, f"{full}-shm"):
        if file_system.is_open_for_writing(name) or _is_locked(name):
            raise CheckoutError("a program has the database open. Stop that, and try again")


def _is_locked(full: str) -> bool:
    """Every connection to a database with a write-ahead log holds a lock. macOS can tell that too."""
    with suppress(OSError), open(os.open(full, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK), "r+b") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            return error.errno in (errno.EAGAIN, errno.EACCES)
    return False


def _has_content(full: str) -> bool:
    with suppress(OSError):
        return os.path.isfile(full) and os.path.getsize(full) > 0
    return False

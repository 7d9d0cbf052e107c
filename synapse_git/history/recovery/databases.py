"""Recover a SQLite database together with its sidecar files.

The "sidecars" of ``app.db`` are ``app.db-wal``, ``app.db-journal`` and ``app.db-shm``. The first two are its "logs".
SQLite applies whatever log it finds beside a database. A log from another version corrupts the database, and without
its own log the database lacks the last transactions.

The edit history copies each file separately. `of` finds the copies that belong together, and `write` restores them.
A `Copy` with mode 0 stands for a missing file. An "outdated" copy has an earlier content than the file really had.
"""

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

# A sidecar that was deleted at most this long before its database counts as lost with it.
_SAME_LOSS_S = 2.0


class Database(NamedTuple):
    """The files of a database at one moment. A sidecar that did not exist then has a copy with mode 0."""

    main: Version
    sidecars: Sequence[Version]

    @property
    def logs(self) -> list[Version]:
        return [sidecar for sidecar in self.sidecars if sidecar.path.endswith(LOGS)]

    def stands(self) -> bool:
        """Return true if the main file and the logs on disk are exactly this version."""
        return all(version.stands_at(version.full) for version in (self.main, *self.logs))

    def has_later_log(self) -> bool:
        """Return true if a log on disk has transactions that this version lacks."""
        return any(_has_content(log.full) and not log.stands_at(log.full) for log in self.logs)


def is_or_replaces_one(version: Version) -> bool:
    """Return true if ``version`` is a SQLite database, or if the file now at its path is one."""
    with suppress(CheckoutError):  # a version that cannot be loaded is not written either
        return is_database(version.full) or _content(version).startswith(HEADER)
    return False


def has_sidecars(store: Store, version: Version) -> bool:
    """Return true if this is a database that has sidecars, on disk or in the history."""
    for suffix in SIDECARS:
        if os.path.lexists(version.full + suffix) or store.has_entries(version.path + suffix):
            return is_or_replaces_one(version)
    return False


def standing_logs(full: str) -> list[str]:
    """Return the suffixes of the non-empty logs that exist beside the file ``full``."""
    return [suffix for suffix in LOGS if _has_content(full + suffix)]


def of(store: Store, version: Version, at: float = 0.0) -> Database | None:
    """Return ``version`` with the sidecars that it had at the Unix time ``at``, or when it was lost if ``at`` is 0.

    Return None unless it is a database that has or had sidecars. If the copy of a log is missing or does not fit the
    main file, that log is left out, and the main file is marked as outdated.

    Raises: CheckoutError.
    """
    if not has_sidecars(store, version):
        return None
    content = _content(version)
    worktree, end = _worktree_and_end(store, version)
    sidecars = []
    for suffix in SIDECARS:
        if not at and _has_outlived(version, suffix):
            continue
        entries = [stored.entry for stored in store.entries_of(worktree, version.path + suffix)]
        copy = _sidecar_copy(entries, version.copy, end, at) if content else Copy()
        sidecars.append(_sidecar(store, version, suffix, copy))
    database = Database(version, sidecars)
    outdated = version._replace(copy=replace(version.copy, outdated=True))
    if not _do_logs_fit(database, content):
        return Database(outdated, [sidecar._replace(copy=Copy()) for sidecar in sidecars])
    if any(log.copy.outdated for log in database.logs):
        return Database(outdated, sidecars)
    return database


def logged_at(store: Store, lost: Version, before: float) -> float:
    """Return when a log of the database ``lost`` was last copied, up to the Unix time ``before``; 0 if it had none."""
    worktree, end = _worktree_and_end(store, lost)
    times = [0.0]
    for suffix in LOGS:
        entries = [stored.entry for stored in store.entries_of(worktree, lost.path + suffix)]
        copy = _sidecar_copy(entries, lost.copy, end, before)
        if copy.size:
            times.append(copy.at)
    return max(times)


def write(store: Store, database: Database, replacer: Replacer) -> float:
    """Replace all files of a database. Return the Unix time of the backup of the replaced files, or 0 if none.

    The old sidecars are deleted first, and the new ones are written last. So no log is ever beside the wrong main file,
    even if the process is killed.

    Raises: CheckoutError.
    """
    main = database.main
    _check_closed(main.full)
    backups = [keep_present(store, version) for version in (main, *database.sidecars)]
    kept_at = max(version.copy.at for version in backups) if backups[0].copy.mode else 0.0
    if kept_at:
        # `recover --at` selects the backups by their second. Wait for the next second, so that no intermediate state of
        # the steps below is recorded with the same time.
        time.sleep(1 - time.time() % 1)
    removed = []
    try:
        for version in backups[1:]:
            write_back(store, version.root, version._replace(copy=Copy(), replaces=version.copy.blob), replacer)
            removed.append(version)
        write_back(store, main.root, main, replacer)
    except CheckoutError:
        _write_sidecars(store, removed, replacer)
        raise
    _write_sidecars(store, database.sidecars, replacer)
    return kept_at


def check_lone_sidecar(version: Version) -> None:
    """Refuse to recover a sidecar alone if its database is open, or was written after the sidecar was copied.

    Raises: CheckoutError.
    """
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
    """Return the version's content, or b'' if it is a deletion or no copy was kept."""
    if not version.copy.blob:
        return b""
    return version.load() or b""


def _write_sidecars(store: Store, sidecars: Sequence[Version], replacer: Replacer) -> None:
    for sidecar in sidecars:
        if sidecar.copy.blob:
            write_back(store, sidecar.root, sidecar, replacer)


def _worktree_and_end(store: Store, version: Version) -> tuple[int, float]:
    """Return the id of the worktree in which the main file had this content, and when that content was replaced.

    The time is that of the file's next copy, or infinity if there is none.
    """
    entries = store.entries_in_any_worktree(version.path)[::-1]
    worktree = 0
    for stored in entries:
        if any(copy and copy.at == version.copy.at for copy in (stored.entry.before, stored.entry.after)):
            worktree = stored.worktree
    for stored in entries:
        after = stored.entry.after
        if stored.worktree == worktree and after.at > version.copy.at and after.blob != version.copy.blob:
            return worktree, after.at
    return worktree, math.inf


def _sidecar_copy(entries: Sequence[Entry], main: Copy, end: float, at: float) -> Copy:
    """Return the copy of a sidecar that belongs with the main file's copy ``main``, or an empty `Copy` if none does.

    Args:
        entries: the sidecar's history entries, newest first.
        end: the Unix time at which the main file stopped having this content.
        at: the Unix time that the user asked for, or 0 for the time of the loss.
    """
    # Go back in time to the sidecar's last usable entry. `following` is a later entry that was skipped on the way.
    following = None
    for entry in entries:
        has_no_copy = bool(entry.before and entry.after.mode) and (entry.after.outdated or not entry.after.blob)
        # If the entry made no new copy, `after.at` is still the time of the previous copy.
        changed_at = entry.at if has_no_copy else entry.after.at
        is_later = entry.at >= end or 0 < at < changed_at
        is_lost_with_main = not at and not entry.after.mode and entry.at > end - _SAME_LOSS_S
        if is_later or is_lost_with_main:
            following = entry
            continue
        # Skip a change of which no copy was made, unless it removed something that may come back (``is_open``).
        if has_no_copy and not entry.is_open:
            following = following or replace(entry, before=entry.after)
            continue
        last_seen = following.before if following and following.before else entry.after
        # Each pass of the recorder dates all its copies before its entries. So if this entry is older than `main`, the
        # sidecar was read in an earlier pass, and a checkpoint has written to the main file since.
        if main.outdated or (
            entry.at < main.at and (last_seen.outdated or _was_deleted_at_checkpoint(following, main))
        ):
            return Copy()
        return entry.after if at else last_seen
    return Copy()


def _was_deleted_at_checkpoint(following: Entry | None, main: Copy) -> bool:
    """Return true if the entry ``following`` deleted the log before, or just after, ``main`` was copied.

    SQLite deletes the log once a checkpoint has moved all of it into the main file.
    """
    return following is not None and not following.after.mode and following.at < main.at + _SAME_LOSS_S


def _sidecar(store: Store, main: Version, suffix: str, copy: Copy) -> Version:
    load = partial(store.blobs.get, copy.blob)
    return Version(main.root, main.path + suffix, copy, main.until, main.branch, main.reason, load)


def _has_outlived(lost: Version, suffix: str) -> bool:
    """Return true if only the main file was deleted, and this sidecar is still on disk, unchanged since.

    Such a sidecar need not be restored from a copy.
    """
    # ``left`` is the main file as it was right after the loss, which happened at the time ``until``.
    if lost.left is None or lost.left.mode or lost.copy.outdated or os.path.lexists(lost.full):
        return False
    return 0 < files.written_at(lost.full + suffix) <= lost.until


def _do_logs_fit(database: Database, content: bytes) -> bool:
    """Return true unless a log's copy is unreadable, or SQLite finds the main file and its logs corrupt together.

    The copies were read one after the other, perhaps while a program was writing to the database.
    """
    logs = [log_version for log_version in database.logs if log_version.copy.size]
    if not logs:
        return True
    try:
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "db").write_bytes(content)
            for log_version in logs:
                log_content = _content(log_version)
                if not log_content:
                    return False
                Path(folder, "db" + log_version.path.removeprefix(database.main.path)).write_bytes(log_content)
            with closing(sqlite3.connect(Path(folder, "db"))) as connection:
                return bool(connection.execute("PRAGMA integrity_check(1)").fetchone() == ("ok",))
    except sqlite3.OperationalError:  # the check needs a collation or function that only the user's program has
        return True
    except sqlite3.DatabaseError:
        return False
    except OSError as error:
        raise CheckoutError(f"the copy of the database cannot be checked: {error}") from error


def _check_closed(full: str) -> None:
    """Raise `CheckoutError` if a program is using the database."""
    for name in (full, f"{full}-shm"):
        if file_system.is_open_for_writing(name) or _is_locked(name):
            raise CheckoutError("a program has the database open. Stop that, and try again")


def _is_locked(full: str) -> bool:
    """Return true if another process holds a lock on the file.

    Every connection to a database with a write-ahead log holds a lock. This test also works on macOS.
    """
    with suppress(OSError), open(os.open(full, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK), "r+b") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            return error.errno in (errno.EAGAIN, errno.EACCES)
    return False


def _has_content(full: str) -> bool:
    return os.path.isfile(full) and files.size(full) > 0

"""Copy SQLite databases with SQLite's backup API.

A plain copy of the file would lack the data that is still in the write-ahead log, or could catch a write halfway.
"""

import os
import sqlite3
import stat
import time
from contextlib import closing, suppress
from pathlib import Path

from synapse_git.base import files
from synapse_git.base.sqlite_files import SIDECARS, is_database
from synapse_git.isolation.files import mirror

# This byte of the file header is 2 if the database uses a write-ahead log.
_WRITE_VERSION = slice(18, 19)
_PATIENCE_S = 2.0


class NotCopied(Exception):
    """The error for a database that is locked or damaged. The message says which."""


def is_sidecar(path: str) -> bool:
    """Return true if ``path`` is a log or index file that SQLite keeps beside a database, such as ``app.db-wal``."""
    return path.endswith(SIDECARS) and is_database(path.rpartition("-")[0])


def copy(source: str, target: str) -> None:
    """Copy the database ``source`` to ``target``, unless neither has changed since the last call.

    Raises: NotCopied, OSError.
    """
    source = os.path.realpath(source)
    written_ns = _last_written_ns(source)
    with suppress(FileNotFoundError):
        if os.lstat(target).st_mtime_ns == written_ns and not _has_sidecars(target):
            return
    _remove(target)
    mirror.put_file(target, b"", 0o600)
    try:
        _back_up(source, target)
    except BaseException:
        _remove(target)
        raise
    os.chmod(target, stat.S_IMODE(os.stat(source).st_mode))
    os.utime(target, ns=(written_ns, written_ns))


def _back_up(source: str, target: str) -> None:
    uses_log = files.read(source, _WRITE_VERSION.stop)[_WRITE_VERSION] == b"\2"
    # If a database uses a write-ahead log and has no log files, nobody has it open. A normal reader would leave log
    # files beside it. So read it without locks, and read it again normally if it has changed meanwhile.
    if uses_log and not _has_sidecars(source):
        before = files.stamp(source)
        _read_into(source, "immutable=1", target)
        if files.stamp(source) == before:
            return
    _read_into(source, "mode=ro", target)


def _read_into(source: str, option: str, target: str) -> None:
    deadline = time.monotonic() + _PATIENCE_S

    def check_deadline(status: int, *_: int) -> None:
        """Give up on a locked database after the deadline. Python's `backup` would retry for ever."""
        if status in (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED) and time.monotonic() > deadline:
            raise NotCopied("it is locked")

    try:
        with (
            closing(sqlite3.connect(f"{Path(source).as_uri()}?{option}", uri=True, timeout=0)) as old,
            closing(sqlite3.connect(target)) as new,
        ):
            new.execute("PRAGMA synchronous = OFF")
            old.backup(new, progress=check_deadline, sleep=0.05)
    except sqlite3.Error as error:
        raise NotCopied(str(error)) from error


def _last_written_ns(database: str) -> int:
    written_ns = os.stat(database).st_mtime_ns
    with suppress(FileNotFoundError):
        return max(written_ns, os.stat(f"{database}-wal").st_mtime_ns)
    return written_ns


def _has_sidecars(database: str) -> bool:
    return any(os.path.lexists(database + suffix) for suffix in SIDECARS)


def _remove(database: str) -> None:
    """Remove a database and its log files. SQLite would otherwise apply an old log to the new copy."""
    for suffix in ("", *SIDECARS):
        mirror.remove(database + suffix)

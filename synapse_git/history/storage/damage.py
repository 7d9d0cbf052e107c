"""Move a damaged edit history out of the way, so that a new history can begin in the same folder.

The damaged database and its copies of files are "set aside": they stay in the folder under other names.
"""

import os
import sqlite3
from contextlib import suppress
lazy import shutil

from synapse_git.base import files, texts
from synapse_git.history.storage import location

_DATABASE_SUFFIXES = ("", "-wal", "-shm")


def is_damage(error: Exception) -> bool:
    """Return true if this error from an SQL statement shows that the database is damaged."""
    if isinstance(error, sqlite3.OperationalError) and str(error).startswith("Could not decode to UTF-8"):
        return True
    return str(getattr(error, "sqlite_errorname", "")).startswith(("SQLITE_NOTADB", "SQLITE_CORRUPT"))


def set_aside(folder: str) -> None:
    """Rename the damaged database and its copies of files. Any history that was set aside earlier is deleted.

    The caller must hold the write lock.

    Raises: OSError.
    """
    erase(folder)
    for suffix in _DATABASE_SUFFIXES:
        with suppress(FileNotFoundError):
            os.replace(f"{folder}/{location.DATABASE}{suffix}", f"{folder}/{location.DAMAGED}{suffix}")
    os.utime(f"{folder}/{location.DAMAGED}")
    with suppress(FileNotFoundError):
        os.replace(f"{folder}/{location.OBJECTS}", f"{folder}/{location.DAMAGED_OBJECTS}")


def set_aside_at(folder: str) -> float:
    """Return the Unix time at which a history was set aside in ``folder``, or 0 if there is none."""
    return files.written_at(f"{folder}/{location.DAMAGED}")


def erase(folder: str) -> None:
    """Delete the history that was set aside in ``folder``. Raises: OSError."""
    with suppress(FileNotFoundError):
        shutil.rmtree(f"{folder}/{location.DAMAGED_OBJECTS}")
    for suffix in _DATABASE_SUFFIXES:
        files.unlink_if_present(f"{folder}/{location.DAMAGED}{suffix}")


def erase_command(folder: str) -> str:
    """Return a shell command that does the same as `erase`."""
    return f"rm -r {texts.shell(folder)}/damaged*"

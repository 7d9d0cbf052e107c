"""A damaged history is set aside in its folder, with its copies, so that a new one can begin there."""

from __future__ import annotations

import os
import sqlite3
from contextlib import suppress

from synapse_git.base import files, texts
from synapse_git.history.storage import location

_DATABASE_SUFFIXES = ("", "-wal", "-shm")


def is_damage(error: Exception) -> bool:
    """Does this error of a statement show that the database is damaged?"""
    if isinstance(error, sqlite3.OperationalError) and str(error).startswith("Could not decode to UTF-8"):
        return True
    return str(getattr(error, "sqlite_errorname", "")).startswith(("SQLITE_NOTADB", "SQLITE_CORRUPT"))


def set_aside(folder: str) -> None:
    """It replaces what was set aside earlier. The caller holds the write lock. Raises: OSError."""
    erase(folder)
    for suffix in _DATABASE_SUFFIXES:
        with suppress(FileNotFoundError):
            os.replace(f"{folder}/{location.DATABASE}{suffix}", f"{folder}/{location.DAMAGED}{suffix}")
    os.utime(f"{folder}/{location.DAMAGED}")
    with suppress(FileNotFoundError):
        os.replace(f"{folder}/{location.OBJECTS}", f"{folder}/{location.DAMAGED_OBJECTS}")


def set_aside_at(folder: str) -> float:
    """The Unix time at which a history was set aside in ``folder``, 0 if there is none."""
    return files.written_at(f"{folder}/{location.DAMAGED}")


def erase(folder: str) -> None:
    """Delete what was set aside. Raises: OSError."""
    import shutil  # slow to import

    with suppress(FileNotFoundError):
        shutil.rmtree(f"{folder}/{location.DAMAGED_OBJECTS}")
    for suffix in _DATABASE_SUFFIXES:
        with suppress(FileNotFoundError):
            os.unlink(f"{folder}/{location.DAMAGED}{suffix}")


def erase_command(folder: str) -> str:
    """`erase` for a shell."""
    return f"rm -r {texts.shell(folder)}/damaged*"

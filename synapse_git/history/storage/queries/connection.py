"""Manage the connection to the edit history's database: transactions, locks, and the handling of damage.

A damaged database is "set aside": it is renamed, so that a new, empty history can begin.
"""

import os
import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Any

import msgspec

from synapse_git.base import files, texts
from synapse_git.history.storage import database, location
from synapse_git.history.storage.database import HistoryError
lazy from synapse_git.history.storage import damage


class HistoryDamaged(HistoryError):
    """The error for a history that was damaged and has been set aside. A new `Store` begins an empty history."""


class Connection:
    """An open connection to the history in ``folder``. The query classes inherit from it.

    Attributes:
        writable: false in an agent's sandbox, where the history can only be read.
        is_damaged: true once this connection has found the database to be damaged.
    """

    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.writable = not location.exists(folder) or os.access(folder, os.W_OK)
        self.is_damaged = False
        self._lock = threading.RLock()
        self._write_lock = database.WriteLock(folder)
        try:
            self._open()
        except HistoryDamaged:
            # The damaged database has been set aside, so a second attempt creates a new one.
            self.is_damaged = False
            self._open()

    def _open(self) -> None:
        with self._errors():
            if self.writable:
                database.create_file(self.folder, self._write_lock)
            self._file = os.stat(f"{self.folder}/{location.DATABASE}")
            if self.writable:
                self._db = database.connect(self.folder, self._write_lock)
            else:
                self._db = database.connect_read_only(self.folder)

    def close(self) -> None:
        with self._lock, suppress(sqlite3.Error):
            self._db.close()

    def is_detached(self) -> bool:
        """Return true if any process has deleted or set aside this database. The caller then needs a new `Store`."""
        status = files.stat_or_none(f"{self.folder}/{location.DATABASE}")
        return status is None or not os.path.samestat(self._file, status)

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Run the ``with`` block as one transaction, or as part of the transaction that is already open.

        Once the transaction has ended, its changes survive ``kill -9``.
        """
        with self._lock, self._errors():
            if self._db.in_transaction:
                yield
                return
            with self._writing():
                self._db.execute("BEGIN IMMEDIATE")
                with self._db:
                    yield

    def _execute(self, statement: str, *values: object) -> list[Any]:
        """Run one statement, and return its rows."""
        with self._lock:
            # This avoids `_errors`, because a context manager costs as much time as a small query.
            try:
                if self._db.in_transaction or statement.startswith("SELECT"):
                    return self._db.execute(statement, values).fetchall()
                with self._writing():
                    return self._db.execute(statement, values).fetchall()
            except (sqlite3.Error, OSError) as error:
                raise self._as_history_error(error) from error

    def decode[Raw, Value](self, decoder: Callable[[Raw], Value], raw: Raw) -> Value:
        """Decode a stored value with ``decoder``, and treat a failure as damage to the database.

        SQLite has no checksums, so damage may become apparent only at this point.
        """
        try:
            return decoder(raw)
        except (msgspec.DecodeError, ValueError, TypeError) as error:
            raise self._handle_damage(str(error)) from error

    def verify(self) -> None:
        """Read the whole database to find damage."""
        ((verdict,),) = self._execute("SELECT * FROM pragma_quick_check LIMIT 1")
        if verdict != "ok":
            raise self._handle_damage("it fails SQLite's quick_check")

    def sync(self) -> None:
        """Flush the committed transactions to disk, so that they also survive a power cut."""
        with self._errors(), open(f"{self.folder}/{location.DATABASE}-wal", "rb") as log:
            os.fsync(log.fileno())

    def erase_deleted_rows(self) -> bool:
        """Erase the remains of deleted rows from SQLite's free pages and write-ahead log.

        Return false if the log could not be emptied, because a reader is still using it.
        """
        self._execute("VACUUM")
        ((busy, _, _),) = self._execute("PRAGMA wal_checkpoint(TRUNCATE)")
        return not busy

    def _writing(self) -> AbstractContextManager[None]:
        return self._write_lock.held() if self.writable else nullcontext()

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError) as error:
            raise self._as_history_error(error) from error

    def _as_history_error(self, error: sqlite3.Error | OSError) -> HistoryError:
        """Convert an error into the `HistoryError` to raise. If it shows damage, also set the history aside."""
        if damage.is_damage(error):
            return self._handle_damage(str(error))
        return HistoryError(f"the edit history in {self.folder} cannot be used: {error}")

    def _handle_damage(self, symptom: str) -> HistoryError:
        """Set the history aside, unless another connection has done so. Returns the error to raise."""
        self.is_damaged = True
        problem = f"the edit history in {self.folder} is damaged ({symptom})"
        try:
            with self._lock, self._write_lock.held():
                if not self.is_detached():
                    damage.set_aside(self.folder)
        except OSError as error:
            move = f"mv {texts.shell(self.folder)} {texts.shell(f'{self.folder}.damaged')}"
            return HistoryError(f"{problem}, and cannot be set aside: {error}. Begin a new one: {move}")
        return HistoryDamaged(f"{problem}. It was set aside, and a new one begins. See: synapse-git doctor")

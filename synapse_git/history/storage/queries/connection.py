"""The open database on which the queries run: transactions, locks, and what happens on damage."""

from __future__ import annotations

import os
import sqlite3
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Any, TypeVar

import msgspec

from synapse_git.base import texts
from synapse_git.history.storage import damage, database, location
from synapse_git.history.storage.database import HistoryError

_Raw = TypeVar("_Raw")
_Value = TypeVar("_Value")


class HistoryDamaged(HistoryError):
    """The history was damaged, and is set aside now. A new `Store` begins an empty one."""


class Connection:
    """``writable``: false in an agent's sandbox, where the history can only be read.

    ``is_damaged``: this object has met damage.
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
        """Was its database erased or set aside, by any process? Then only a new `Store` can go on."""
        try:
            return not os.path.samestat(self._file, os.stat(f"{self.folder}/{location.DATABASE}"))
        except OSError:
            return True

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """All or nothing. Once it has ended, the changes survive ``kill -9``."""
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
            try:  # not `_errors`: a context manager costs as much as a small query
                if self._db.in_transaction or statement.startswith("SELECT"):
                    return self._db.execute(statement, values).fetchall()
                with self._writing():
                    return self._db.execute(statement, values).fetchall()
            except (sqlite3.Error, OSError) as error:
                raise self._explained(error) from error

    def decode(self, decoder: Callable[[_Raw], _Value], raw: _Raw) -> _Value:
        """A stored value. SQLite has no checksums, so damage may show only here."""
        try:
            return decoder(raw)
        except (msgspec.DecodeError, ValueError, TypeError) as error:
            raise self._damaged(str(error)) from error

    def verify(self) -> None:
        """Read the whole database to find damage."""
        ((verdict,),) = self._execute("SELECT * FROM pragma_quick_check LIMIT 1")
        if verdict != "ok":
            raise self._damaged("it fails SQLite's quick_check")

    def erase_deleted_rows(self) -> bool:
        """Remove their remnants from free pages and the write-ahead log. False if a reader keeps the log in use."""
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
            raise self._explained(error) from error

    def _explained(self, error: sqlite3.Error | OSError) -> HistoryError:
        if damage.is_damage(error):
            return self._damaged(str(error))
        return HistoryError(f"the edit history in {self.folder} cannot be used: {error}")

    def _damaged(self, symptom: str) -> HistoryError:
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

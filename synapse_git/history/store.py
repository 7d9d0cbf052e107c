"""The history of one repository on disk: an SQLite database, and the contents as Git objects beside it."""

from __future__ import annotations

import os
import sqlite3
import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from typing import Any, NamedTuple, TypeVar

import msgspec

from synapse_git.base import repo_paths, texts
from synapse_git.history import damage, database, location
from synapse_git.history.blobs import Blobs
from synapse_git.history.database import HistoryError
from synapse_git.history.records import Entry, FileState
from synapse_git.history.writers import Writer

__all__ = ["OPEN", "REPORTED", "UNREPORTED", "HistoryDamaged", "HistoryError", "Store", "Stored", "Worktree"]

# The status of an entry that took something out of a file; '' for any other, and once that is back.
OPEN, UNREPORTED, REPORTED = "open", "unreported", "reported"

_STATE = msgspec.msgpack.Decoder(FileState)
_ENTRY = msgspec.msgpack.Decoder(Entry)
_FIRST_PAGE = 8
_MAX_PAGE = 2000

_Value = TypeVar("_Value")


class HistoryDamaged(HistoryError):
    """The history was damaged, and is set aside now. A new `Store` begins an empty one."""


class Worktree(NamedTuple):
    """``tree``: its id for claims; ``head``: the commit that it had at the time ``synced_at``."""

    id: int
    root: str
    tree: str
    head: str
    synced_at: float


class Stored(NamedTuple):
    """An entry with its place."""

    id: int
    worktree: int
    path: str
    status: str
    entry: Entry


class Store:
    """Safe for several threads and processes. Every method may raise `HistoryError`.

    ``writable``: false in an agent's sandbox, where the history can only be read.
    ``is_damaged``: this object has met damage.
    ``revisions``: how often this object has changed an existing entry, such as to report or close a loss.
    """

    def __init__(self, folder: str) -> None:
        """Open the history in ``folder``, or make it. One that is too damaged to open is set aside."""
        self.folder = folder
        self.blobs = Blobs(f"{folder}/{location.OBJECTS}")
        self.writable = not location.exists(folder) or os.access(folder, os.W_OK)
        self.revisions = 0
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

    def execute(self, statement: str, *values: object) -> list[Any]:
        """The rows. For the modules of this package."""
        with self._lock, self._errors():
            if self._db.in_transaction or statement.startswith("SELECT"):
                return self._db.execute(statement, values).fetchall()
            with self._writing():
                return self._db.execute(statement, values).fetchall()

    def decode(self, decoder: Callable[[bytes], _Value], raw: bytes) -> _Value:
        """A stored value. SQLite has no checksums, so damage may show only here."""
        try:
            return decoder(raw)
        except (msgspec.DecodeError, ValueError, TypeError) as error:
            raise self._damaged(str(error)) from error

    def verify(self) -> None:
        """Read the whole database to find damage."""
        ((verdict,),) = self.execute("SELECT * FROM pragma_quick_check LIMIT 1")
        if verdict != "ok":
            raise self._damaged("it fails SQLite's quick_check")

    def _writing(self) -> AbstractContextManager[None]:
        return self._write_lock.held() if self.writable else nullcontext()

    @contextmanager
    def _errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, OSError) as error:
            if damage.is_damage(error):
                raise self._damaged(str(error)) from error
            raise HistoryError(f"the edit history in {self.folder} cannot be used: {error}") from error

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

    # ---- worktrees ----

    def worktrees(self) -> list[Worktree]:
        rows = self.execute("SELECT id, root, tree, head, synced_at FROM worktrees")
        return [Worktree(number, os.fsdecode(root), *rest) for number, root, *rest in rows]

    def worktree(self, root: str, tree: str = "") -> Worktree:
        """The worktree at ``root``, added if it is new. One that was moved is recognised by ``tree``."""
        for one in self.worktrees():
            if one.root == root and tree in ("", one.tree):
                return one
        with self.transaction():
            known = self.worktrees()
            moved = (one for one in known if tree and one.tree == tree and not os.path.lexists(f"{one.root}/.git"))
            found = next((one for one in known if one.root == root), None) or next(moved, None)
            if found is None:
                self.execute("INSERT INTO worktrees (root, tree) VALUES (?, ?)", os.fsencode(root), tree)
                return next(one for one in self.worktrees() if one.root == root)
            found = found._replace(root=root, tree=tree or found.tree)
            self.execute(
                "UPDATE worktrees SET root = ?, tree = ? WHERE id = ?", os.fsencode(root), found.tree, found.id
            )
            return found

    def synced(self, worktree: int, head: str) -> None:
        self.execute("UPDATE worktrees SET head = ?, synced_at = ? WHERE id = ?", head, time.time(), worktree)

    # ---- files that differ from HEAD ----

    def file(self, worktree: int, path: str) -> FileState | None:
        return self.files(worktree, "path = ?", repo_paths.to_bytes(path)).get(path)

    def files(self, worktree: int, where: str = "1", *values: object) -> dict[str, FileState]:
        rows = self.execute(f"SELECT path, state FROM files WHERE worktree = ? AND {where}", worktree, *values)  # noqa: S608
        return {repo_paths.from_bytes(path): self.decode(_STATE.decode, state) for path, state in rows}

    def paths(self, worktree: int, where: str = "1", *values: object) -> list[str]:
        rows = self.execute(f"SELECT path FROM files WHERE worktree = ? AND {where}", worktree, *values)  # noqa: S608
        return [repo_paths.from_bytes(path) for (path,) in rows]

    def paths_beneath(self, worktree: int, directory: str) -> list[str]:
        prefix = repo_paths.to_bytes(directory)
        return self.paths(worktree, "path > ? AND path < ?", prefix + b"/", prefix + b"0")

    def put_file(self, worktree: int, path: str, state: FileState | None) -> None:
        """None: the file is as HEAD has it."""
        name = repo_paths.to_bytes(path)
        if state is None:
            self.execute("DELETE FROM files WHERE worktree = ? AND path = ?", worktree, name)
            return
        columns = (state.copy.blob, state.ignored, state.pending, _is_provisional(*state.ownership.owners))
        statement = "INSERT OR REPLACE INTO files (worktree, path, blob, ignored, pending, provisional, state) VALUES "
        self.execute(statement + "(?, ?, ?, ?, ?, ?, ?)", worktree, name, *columns, msgspec.msgpack.encode(state))

    # ---- entries ----

    def entries(self, where: str = "1", *values: object, limit: int = -1) -> list[Stored]:
        """Newest first. On the path of a hook or a command, ``where`` needs one of the indexes in `database`."""
        statement = f"SELECT id, worktree, path, status, entry FROM entries WHERE {where}"  # noqa: S608
        if limit < 0:  # to save sorting, SQLite would read the whole table instead of a partial index
            rows = sorted(self.execute(statement, *values), reverse=True)
        else:
            rows = self.execute(f"{statement} ORDER BY id DESC LIMIT ?", *values, limit)
        return [
            Stored(number, worktree, repo_paths.from_bytes(path), status, self.decode(_ENTRY.decode, entry))
            for number, worktree, path, status, entry in rows
        ]

    def all_entries(self) -> Iterator[Stored]:
        """Newest first, read as they are needed."""
        return self._paged("1")

    def entries_of(self, worktree: int, path: str) -> Iterator[Stored]:
        """The changes of one file, newest first, read as they are needed."""
        return self._paged("path = ? AND worktree = ?", repo_paths.to_bytes(path), worktree)

    def returnable(self, worktree: int, path: str, limit: int) -> list[Stored]:
        """The newest removals from ``path`` that may come back in this worktree: its own, and those in the stash."""
        name = repo_paths.to_bytes(path)
        own = self.entries("status != '' AND path = ? AND worktree = ?", name, worktree, limit=limit)
        stashed = self.entries("status != '' AND stash != '' AND path = ?", name, limit=limit)
        by_id = {stored.id: stored for stored in (*own, *stashed)}
        return [by_id[number] for number in sorted(by_id, reverse=True)[:limit]]

    def _paged(self, where: str, *values: object) -> Iterator[Stored]:
        page = self.entries(where, *values, limit=_FIRST_PAGE)
        while page:
            yield from page
            page = self.entries(f"{where} AND id < ?", *values, page[-1].id, limit=min(2 * len(page), _MAX_PAGE))

    def newest_entry_id(self) -> int:
        """0 if there is none."""
        return int(self.execute("SELECT MAX(id) FROM entries")[0][0] or 0)

    def paths_with_removals(self, worktree: int) -> Collection[str]:
        """The files out of which something was taken that has not come back."""
        return _PathsWithRemovals(self, worktree)

    def put_entry(self, worktree: int, path: str, entry: Entry, *, replaces: int | None = None) -> None:
        status = UNREPORTED if entry.victims or entry.displaced else OPEN if entry.is_open else ""
        marks = (entry.writer, *entry.owners)
        self.execute(
            "INSERT OR REPLACE INTO entries (id, worktree, path, at, blob, stash, provisional, status, entry) "
            "VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
            *(replaces, worktree, repo_paths.to_bytes(path), entry.at, entry.after.blob, entry.stash),
            *(_is_provisional(*marks), status, msgspec.msgpack.encode(entry)),
        )
        self.revisions += replaces is not None

    def set_status(self, entries: Sequence[int], status: str) -> None:
        with self.transaction():
            for number in entries:
                self.execute("UPDATE entries SET status = ? WHERE id = ?", status, number)
                self.revisions += 1

    # ---- other facts: who made a commit, which calls are open ----

    def put_fact(self, kind: str, key: str, value: bytes | None) -> None:
        """None removes it."""
        if value is None:
            self.execute("DELETE FROM facts WHERE kind = ? AND key = ?", kind, key)
        else:
            statement = "INSERT OR REPLACE INTO facts (kind, key, at, value) VALUES (?, ?, ?, ?)"
            self.execute(statement, kind, key, time.time(), value)

    def fact(self, kind: str, key: str) -> bytes | None:
        rows = self.execute("SELECT value FROM facts WHERE kind = ? AND key = ?", kind, key)
        return rows[0][0] if rows else None

    def facts(self, kind: str) -> dict[str, bytes]:
        return dict(self.execute("SELECT key, value FROM facts WHERE kind = ?", kind))

    def facts_of_author(self, agent: str) -> list[tuple[str, str, bytes]]:
        """The kind, key and value of each commit, stash entry and rebase that ``agent`` has made."""
        where = f"{database.IS_AUTHORSHIP} AND {database.AUTHOR} = ?"
        return self.execute(f"SELECT kind, key, value FROM facts WHERE {where}", agent)  # noqa: S608


class _PathsWithRemovals(Collection[str]):
    """A view of the store: asking for one path does not read the others."""

    def __init__(self, store: Store, worktree: int) -> None:
        self._store = store
        self._worktree = worktree

    def __contains__(self, path: object) -> bool:
        query = "SELECT 1 FROM entries WHERE status != '' AND path = ? AND worktree = ? AND at >= 0 LIMIT 1"
        return isinstance(path, str) and bool(self._store.execute(query, repo_paths.to_bytes(path), self._worktree))

    def __iter__(self) -> Iterator[str]:
        query = "SELECT DISTINCT path FROM entries WHERE status != '' AND worktree = ?"
        return (repo_paths.from_bytes(path) for (path,) in self._store.execute(query, self._worktree))

    def __len__(self) -> int:
        return sum(1 for _ in self)


def _is_provisional(*writers: Writer) -> bool:
    return any(writer.seen for writer in writers)

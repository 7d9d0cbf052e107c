"""Query the edit history's table of files, which has the latest state of each file that differs from HEAD."""

from enum import Enum, auto
from functools import partial

import msgspec

from synapse_git.base import repo_paths
from synapse_git.history.storage.queries.connection import Connection
from synapse_git.history.storage.records import FileState

# A msgspec `Decoder` here would be built on import, which would slow down every command.
_decode_state = partial(msgspec.msgpack.decode, type=FileState)


class FileSet(Enum):
    """Which files of a worktree a query selects."""

    ALL = auto()
    IGNORED = auto()
    NOT_IGNORED = auto()
    # The history has no copy of the current content. The copy is either still due, or refused because of a limit or a
    # setting.
    PENDING = auto()
    PENDING_NOT_IGNORED = auto()
    DUE = auto()
    # The copy was refused, or the file's first copy is still due.
    UNCOPIED = auto()
    # No content is stored: the file is deleted, or was never read.
    WITHOUT_BLOB = auto()
    WITHOUT_BLOB_NOT_IGNORED = auto()


# SQLite uses the partial index `pending_files` only if the condition repeats `pending != ''`.
_CONDITIONS = {
    FileSet.ALL: "1",
    FileSet.IGNORED: "ignored",
    FileSet.NOT_IGNORED: "NOT ignored",
    FileSet.PENDING: "pending != ''",
    FileSet.PENDING_NOT_IGNORED: "pending != '' AND NOT ignored",
    FileSet.DUE: "pending != '' AND pending = 'due'",
    FileSet.UNCOPIED: "pending != '' AND (pending = 'refused' OR blob = '')",
    FileSet.WITHOUT_BLOB: "blob = ''",
    FileSet.WITHOUT_BLOB_NOT_IGNORED: "NOT ignored AND blob = ''",
}


class FileQueries(Connection):
    def file(self, worktree: int, path: str) -> FileState | None:
        return self._files_where(worktree, "path = ?", repo_paths.to_bytes(path)).get(path)

    def files(self, worktree: int, which: FileSet = FileSet.ALL) -> dict[str, FileState]:
        return self._files_where(worktree, _CONDITIONS[which])

    def paths(self, worktree: int, which: FileSet = FileSet.ALL) -> list[str]:
        return self._paths_where(worktree, _CONDITIONS[which])

    def paths_beneath(self, worktree: int, directory: str) -> list[str]:
        prefix = repo_paths.to_bytes(directory)
        # "0" is the character after "/", so this range has exactly the paths that begin with the directory and a slash.
        return self._paths_where(worktree, "path > ? AND path < ?", prefix + b"/", prefix + b"0")

    def files_with_content(self, blob: str, limit: int = -1) -> list[tuple[int, str]]:
        """Return the worktree and path of each file whose content is ``blob``. A negative ``limit`` means no limit."""
        rows = self._execute("SELECT worktree, path FROM files WHERE blob = ? LIMIT ?", blob, limit)
        return [(worktree, repo_paths.from_bytes(path)) for worktree, path in rows]

    def provisional_files(self) -> list[tuple[int, str]]:
        """Return the worktree and path of each file whose owners may still change.

        Such a file was written during a tool call that is still open. It may yet turn out that the call was not running
        at that time.
        """
        rows = self._execute("SELECT worktree, path FROM files WHERE provisional")
        return [(worktree, repo_paths.from_bytes(path)) for worktree, path in rows]

    def put_file(self, worktree: int, path: str, state: FileState | None) -> None:
        """Store the state of a file. Pass None to delete the row, when the file matches HEAD again."""
        name = repo_paths.to_bytes(path)
        if state is None:
            self._execute("DELETE FROM files WHERE worktree = ? AND path = ?", worktree, name)
            return
        columns = (state.copy.blob, state.ignored, state.pending, state.ownership.is_provisional)
        statement = "INSERT OR REPLACE INTO files (worktree, path, blob, ignored, pending, provisional, state) VALUES "
        self._execute(statement + "(?, ?, ?, ?, ?, ?, ?)", worktree, name, *columns, msgspec.msgpack.encode(state))

    def _files_where(self, worktree: int, where: str, *values: object) -> dict[str, FileState]:
        rows = self._execute(f"SELECT path, state FROM files WHERE worktree = ? AND {where}", worktree, *values)  # noqa: S608
        return {repo_paths.from_bytes(path): self.decode(_decode_state, state) for path, state in rows}

    def _paths_where(self, worktree: int, where: str, *values: object) -> list[str]:
        rows = self._execute(f"SELECT path FROM files WHERE worktree = ? AND {where}", worktree, *values)  # noqa: S608
        return [repo_paths.from_bytes(path) for (path,) in rows]

"""Queries across tables that find and delete what has expired. Times are in Unix seconds."""

from __future__ import annotations

from synapse_git.history.storage.queries.connection import Connection


class ExpiryQueries(Connection):
    def ids_of_entries_before(self, at: float) -> list[int]:
        return [number for (number,) in self._execute("SELECT id FROM entries WHERE at < ?", at)]

    def expire_all_but_entries(self, before: float) -> None:
        """Delete older periods and facts, and the files of worktrees that have not been recorded since."""
        with self.transaction():
            self._execute("DELETE FROM periods WHERE end < ?", before)
            self._execute("DELETE FROM facts WHERE at < ? AND kind != 'repository'", before)
            resting = "SELECT id FROM worktrees WHERE synced_at < ? AND id NOT IN (SELECT worktree FROM periods)"
            self._execute(f"DELETE FROM files WHERE worktree IN ({resting})", before)  # noqa: S608

    def delete_worktree_if_unused(self, worktree: int) -> None:
        unused = " AND ".join(
            f"NOT EXISTS (SELECT 1 FROM {table} WHERE worktree = worktrees.id)"  # noqa: S608
            for table in ("entries", "files", "periods")
        )
        self._execute(f"DELETE FROM worktrees WHERE id = ? AND {unused}", worktree)  # noqa: S608

    def has_records(self) -> bool:
        """Is anything left but the worktrees and the facts that identify the repository?"""
        tables = ("entries", "files", "periods", "facts WHERE kind != 'repository'")
        return any(self._execute(f"SELECT 1 FROM {table} LIMIT 1") for table in tables)  # noqa: S608

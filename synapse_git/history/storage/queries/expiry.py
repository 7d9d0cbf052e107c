"""Find and delete expired rows in the tables of the edit history. Times are in Unix seconds.

The table ``entries`` has the recorded changes of files, and ``files`` has the latest state of each changed file.
``periods`` has the times during which each worktree was recorded. ``facts`` has other values, by kind and key.
"""

from collections.abc import Collection

from synapse_git.history.storage.queries.connection import Connection


class ExpiryQueries(Connection):
    def ids_of_entries_before(self, at: float) -> list[int]:
        return [number for (number,) in self._execute("SELECT id FROM entries WHERE at < ?", at)]

    def expire_all_but_entries(self, before: float, watched: Collection[int] = ()) -> None:
        """Delete the rows of ``periods``, ``facts`` and ``files`` that are older than the time ``before``.

        A worktree's rows in ``files`` expire if the worktree has not been recorded since that time. The ``watched``
        worktrees are still being recorded. They keep their files, and their latest recording period, which may still be
        extended.
        """
        spared = ", ".join(map(str, watched))
        latest = f"SELECT MAX(id) FROM periods WHERE worktree IN ({spared}) GROUP BY worktree"  # noqa: S608
        with self.transaction():
            self._execute(f"DELETE FROM periods WHERE end < ? AND id NOT IN ({latest})", before)  # noqa: S608
            self._execute("DELETE FROM facts WHERE at < ? AND kind != 'repository'", before)
            inactive = "SELECT id FROM worktrees WHERE synced_at < ? AND id NOT IN (SELECT worktree FROM periods)"
            self._execute(f"DELETE FROM files WHERE worktree IN ({inactive}) AND worktree NOT IN ({spared})", before)  # noqa: S608

    def renew_fact(self, kind: str, key: str, at: float) -> None:
        """Postpone the expiry of a row in ``facts``, if the row exists."""
        self._execute("UPDATE facts SET at = ? WHERE kind = ? AND key = ?", at, kind, key)

    def delete_worktree_if_unused(self, worktree: int) -> None:
        unused = " AND ".join(
            f"NOT EXISTS (SELECT 1 FROM {table} WHERE worktree = worktrees.id)"  # noqa: S608
            for table in ("entries", "files", "periods")
        )
        self._execute(f"DELETE FROM worktrees WHERE id = ? AND {unused}", worktree)  # noqa: S608

    def has_records(self) -> bool:
        """Return true if any row is left, apart from the worktrees and the facts that identify the repository."""
        tables = ("entries", "files", "periods", "facts WHERE kind != 'repository'")
        return any(self._execute(f"SELECT 1 FROM {table} LIMIT 1") for table in tables)  # noqa: S608

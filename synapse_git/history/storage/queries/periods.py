"""Queries on the periods in which a worktree was being recorded."""

import time

from synapse_git.history.storage.queries.connection import Connection
lazy from synapse_git.history.storage.periods import Period


class PeriodQueries(Connection):
    def begin_period(self, worktree: int, at: float) -> int:
        """Add a period that lasts from the Unix time ``at`` until now, and return its id."""
        with self.transaction():
            self._execute("INSERT INTO periods (worktree, start, end) VALUES (?, ?, ?)", worktree, at, time.time())
            return int(self._execute("SELECT last_insert_rowid()")[0][0])

    def extend_period(self, period: int) -> None:
        self._execute("UPDATE periods SET end = ? WHERE id = ?", time.time(), period)

    def periods(self, worktree: int) -> list[Period]:
        """Return the worktree's periods, oldest first."""
        rows = self._execute("SELECT start, end FROM periods WHERE worktree = ? ORDER BY start", worktree)
        return [Period(*row) for row in rows]

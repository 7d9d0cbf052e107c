"""Queries on the other facts, by kind and key: who made a commit, which calls are open."""

from __future__ import annotations

import time

from synapse_git.history.storage import database
from synapse_git.history.storage.queries.connection import Connection


class FactQueries(Connection):
    def put_fact(self, kind: str, key: str, value: bytes | None) -> None:
        """None removes it."""
        if value is None:
            self._execute("DELETE FROM facts WHERE kind = ? AND key = ?", kind, key)
        else:
            statement = "INSERT OR REPLACE INTO facts (kind, key, at, value) VALUES (?, ?, ?, ?)"
            self._execute(statement, kind, key, time.time(), value)

    def change_fact(self, kind: str, key: str, value: bytes) -> None:
        """Unlike `put_fact`, it does not put off the expiry."""
        self._execute("UPDATE facts SET value = ? WHERE kind = ? AND key = ?", value, kind, key)

    def delete_facts(self, kind: str) -> None:
        self._execute("DELETE FROM facts WHERE kind = ?", kind)

    def fact(self, kind: str, key: str) -> bytes | None:
        rows = self._execute("SELECT value FROM facts WHERE kind = ? AND key = ?", kind, key)
        return rows[0][0] if rows else None

    def facts(self, kind: str) -> dict[str, bytes]:
        return dict(self._execute("SELECT key, value FROM facts WHERE kind = ?", kind))

    def facts_since(self, kind: str, since: float) -> dict[str, bytes]:
        """Those that were put at that Unix time or later."""
        return dict(self._execute("SELECT key, value FROM facts WHERE kind = ? AND at >= ?", kind, since))

    def facts_with_prefix(self, kind: str, prefix: str, *, last: int = -1) -> list[bytes]:
        """The values in the order of their keys. ``last``: only so many from the end; negative for all."""
        query = "SELECT value FROM facts WHERE kind = ? AND key >= ? AND key < ? ORDER BY key DESC LIMIT ?"
        return [value for (value,) in reversed(self._execute(query, kind, prefix, prefix + "\U0010ffff", last))]

    def facts_of_author(self, agent: str) -> list[tuple[str, str, bytes]]:
        """The kind, key and value of each commit, stash entry and rebase that ``agent`` has made."""
        where = f"{database.IS_AUTHORSHIP} AND {database.AUTHOR} = ?"
        return self._execute(f"SELECT kind, key, value FROM facts WHERE {where}", agent)  # noqa: S608

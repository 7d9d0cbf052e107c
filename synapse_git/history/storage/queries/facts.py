"""Query the table of "facts": small values that the edit history stores under a kind and a key.

Examples are who made a commit, and which tool calls are still running. A fact expires some time after it was stored.
"""

import time

from synapse_git.history.storage import database
from synapse_git.history.storage.queries.connection import Connection


class FactQueries(Connection):
    def put_fact(self, kind: str, key: str, value: bytes | None) -> None:
        """Store a fact, or delete it if ``value`` is None."""
        if value is None:
            self._execute("DELETE FROM facts WHERE kind = ? AND key = ?", kind, key)
        else:
            statement = "INSERT OR REPLACE INTO facts (kind, key, at, value) VALUES (?, ?, ?, ?)"
            self._execute(statement, kind, key, time.time(), value)

    def change_fact(self, kind: str, key: str, value: bytes) -> None:
        """Change the value of an existing fact. Unlike `put_fact`, this does not postpone its expiry."""
        self._execute("UPDATE facts SET value = ? WHERE kind = ? AND key = ?", value, kind, key)

    def delete_facts(self, kind: str) -> None:
        self._execute("DELETE FROM facts WHERE kind = ?", kind)

    def fact(self, kind: str, key: str) -> bytes | None:
        rows = self._execute("SELECT value FROM facts WHERE kind = ? AND key = ?", kind, key)
        return rows[0][0] if rows else None

    def facts(self, kind: str) -> dict[str, bytes]:
        return dict(self._execute("SELECT key, value FROM facts WHERE kind = ?", kind))

    def facts_since(self, kind: str, since: float) -> dict[str, bytes]:
        """Return the facts of this kind that were stored at the Unix time ``since`` or later, by key."""
        return dict(self._execute("SELECT key, value FROM facts WHERE kind = ? AND at >= ?", kind, since))

    def facts_with_prefix(self, kind: str, prefix: str, *, last: int = -1) -> list[bytes]:
        """Return the values of the facts whose keys begin with ``prefix``, in the order of their keys.

        Unless ``last`` is negative, return only that many values from the end.
        """
        query = "SELECT value FROM facts WHERE kind = ? AND key >= ? AND key < ? ORDER BY key DESC LIMIT ?"
        return [value for (value,) in reversed(self._execute(query, kind, prefix, prefix + "\U0010ffff", last))]

    def facts_of_author(self, agent: str) -> list[tuple[str, str, bytes]]:
        """Return the kind, key and value of the fact for each commit, stash entry and rebase that ``agent`` made."""
        where = f"{database.IS_AUTHORSHIP} AND {database.AUTHOR} = ?"
        return self._execute(f"SELECT kind, key, value FROM facts WHERE {where}", agent)  # noqa: S608

"""Open the edit history of one repository: an SQLite database, with file contents as Git objects beside it."""

from synapse_git.base.constants import HISTORY_MAX_FILE_BYTES
from synapse_git.history.storage import migrations
from synapse_git.history.storage.database import HistoryError
from synapse_git.history.storage.queries.connection import HistoryDamaged
from synapse_git.history.storage.queries.entries import Status, Stored
from synapse_git.history.storage.queries.files import FileSet
from synapse_git.history.storage.queries.tables import Tables
from synapse_git.history.storage.queries.worktrees import Worktree
from synapse_git.history.storage.records import Copy

__all__ = ["FileSet", "HistoryDamaged", "HistoryError", "Status", "Store", "Stored", "Worktree"]


class Store(Tables):
    """The edit history of one repository. It offers the queries for all tables on one connection.

    ``blobs`` holds the file contents that the rows refer to. A store is safe to use from several threads and processes.
    Every method may raise `HistoryError`.
    """

    def content_of(self, copy: Copy) -> bytes:
        """Return the content that is kept for ``copy``, or b'' if there is none or it is too large to compare."""
        if not copy.blob or copy.size > HISTORY_MAX_FILE_BYTES:
            return b""
        return self.blobs.get(copy.blob) or b""

    def _open(self) -> None:
        """Open or create the history, and migrate it. The constructor moves a damaged one aside, and tries again."""
        super()._open()
        try:
            migrations.convert_records(self)
        except HistoryDamaged:
            self.close()
            raise

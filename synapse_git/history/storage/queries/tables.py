"""Join the queries for all tables of the edit history in one class."""

from synapse_git.history.storage import location
from synapse_git.history.storage.blobs import Blobs
from synapse_git.history.storage.queries.entries import EntryQueries
from synapse_git.history.storage.queries.expiry import ExpiryQueries
from synapse_git.history.storage.queries.facts import FactQueries
from synapse_git.history.storage.queries.files import FileQueries
from synapse_git.history.storage.queries.periods import PeriodQueries
from synapse_git.history.storage.queries.worktrees import WorktreeQueries


class Tables(WorktreeQueries, FileQueries, EntryQueries, FactQueries, PeriodQueries, ExpiryQueries):
    """A history that may still need a migration. All code but the migrations uses the subclass `Store`."""

    def __init__(self, folder: str) -> None:
        self.blobs = Blobs(f"{folder}/{location.OBJECTS}")
        super().__init__(folder)

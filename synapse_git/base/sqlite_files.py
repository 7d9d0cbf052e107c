"""Recognise a SQLite database, and the sidecar files that SQLite keeps beside it."""

from synapse_git.base import files

HEADER = b"SQLite format 3\0"
LOGS = ("-wal", "-journal")
SIDECARS = (*LOGS, "-shm")


def main_path(path: str) -> str:
    """Return the database's path for a sidecar, such as ``a.db`` for ``a.db-wal``; '' for any other name."""
    return path.rpartition("-")[0] if path.endswith(SIDECARS) else ""


def is_database(path: str) -> bool:
    return files.read_or_empty(path, len(HEADER)) == HEADER

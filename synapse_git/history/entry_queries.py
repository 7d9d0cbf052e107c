"""Named queries for the entries of one file, or of one span of time."""

from __future__ import annotations

from synapse_git import repo_paths
from synapse_git.history.records import Entry
from synapse_git.history.store import Store, Stored


def entries_of(store: Store, worktree: int, path: str) -> list[Entry]:
    """All changes of one file, newest first."""
    return [stored.entry for stored in store.entries("path = ? AND worktree = ?", repo_paths.to_bytes(path), worktree)]


def entries_since(store: Store, worktree: int, at: float) -> list[Stored]:
    """All changes in a worktree from that time on, oldest first."""
    return store.entries("worktree = ? AND at >= ?", worktree, at)[::-1]

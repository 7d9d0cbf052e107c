"""Named queries for the entries of a span of time."""

from __future__ import annotations

from synapse_git.history.store import Store, Stored

_MAX_REMOVALS = 20


def entries_since(store: Store, worktree: int, at: float) -> list[Stored]:
    """All changes in a worktree from that time on, oldest first."""
    return store.entries("worktree = ? AND at >= ?", worktree, at)[::-1]


def removals_since(store: Store, worktree: int, at: float) -> list[Stored]:
    """The latest changes after that time which took something out of a file that has not come back, newest first."""
    where = "worktree = ? AND at > ? AND status != '' ORDER BY at DESC LIMIT ?"
    return store.entries(f"id IN (SELECT id FROM entries WHERE {where})", worktree, at, _MAX_REMOVALS)  # noqa: S608

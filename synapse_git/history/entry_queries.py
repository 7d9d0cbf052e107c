"""Named queries for the entries of a span of time."""

from __future__ import annotations

from synapse_git.history.store import Store, Stored


def entries_since(store: Store, worktree: int, at: float) -> list[Stored]:
    """All changes in a worktree from that time on, oldest first."""
    return store.entries("worktree = ? AND at >= ?", worktree, at)[::-1]

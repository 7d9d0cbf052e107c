"""Predict conflicts from changed line ranges, with worktrees, branches, fetched branches and other machines."""

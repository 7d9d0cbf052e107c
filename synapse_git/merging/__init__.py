"""Predict what merging worktrees and branches would give, without changing the repository."""

"""Remove the worktrees and branches whose work is merged."""

"""Lines that Git moves keep their writers: through commits, resets, merges, the stash and other worktrees."""

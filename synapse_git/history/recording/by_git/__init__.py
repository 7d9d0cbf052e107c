"""Keep the writers of lines that Git moves: through commits, resets, merges, the stash and other worktrees."""

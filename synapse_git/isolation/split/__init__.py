"""Move the uncommitted changes of one agent, or of the user, to a new worktree."""

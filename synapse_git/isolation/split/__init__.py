"""Move one writer's changes to a new worktree."""

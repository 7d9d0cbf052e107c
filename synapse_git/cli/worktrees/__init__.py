"""Commands to test work alone, move it to a worktree, and land it."""
